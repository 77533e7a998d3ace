//! Sends traces to an OpenTelemetry collector, by OTLP over gRPC without TLS.
//!
//! The node where a command began sends all its spans, each under the name of the node that measured it.
//! Traces that the collector does not take are dropped.

use std::time::Duration;

use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::collector::trace::v1::trace_service_client::TraceServiceClient;
use opentelemetry_proto::tonic::common::v1::{AnyValue, KeyValue, any_value};
use opentelemetry_proto::tonic::resource::v1::Resource;
use opentelemetry_proto::tonic::trace::v1::{self as otel, span, status};
use peer_ring_core::app::App;
use rand::RngExt;
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::{RecvError, TryRecvError};
use tonic::transport::Endpoint;

use super::{SpanKind, Trace};
use crate::handle::Handle;

const TIMEOUT: Duration = Duration::from_secs(5);
const TRACES_MAX: usize = 64;

/// The address of a collector.
#[derive(Clone, Debug)]
pub struct Exporter(Endpoint);

impl Exporter {
    /// The collector at `http://host:port`; `None` for any other text.
    #[must_use]
    pub fn to(url: &str) -> Option<Self> {
        let endpoint = Endpoint::from_shared(url.to_owned()).ok()?;
        let is_plain = endpoint.uri().scheme_str() == Some("http");
        is_plain.then(|| Self(endpoint.connect_timeout(TIMEOUT).timeout(TIMEOUT)))
    }

    /// Sends the [traces](Handle::traces) of a node until it stops. The cluster's name is the service's.
    pub fn start<A: App>(self, node: &Handle<A>) {
        let (traces, service, stopping) =
            (node.traces(), node.cluster().to_owned(), node.stopping());
        node.spawn(move || async move {
            tokio::select! {
                biased;
                () = stopping => {}
                () = self.send(traces, &service) => {}
            }
        });
    }

    async fn send(self, mut traces: Receiver<Trace>, service: &str) {
        let mut client = TraceServiceClient::new(self.0.connect_lazy());
        let (collector, mut is_failing) = (self.0.uri(), false);
        loop {
            let mut resource_spans = match traces.recv().await {
                Ok(trace) => convert(&trace, service),
                Err(RecvError::Lagged(_)) => continue,
                Err(RecvError::Closed) => return,
            };
            for _ in 1..TRACES_MAX {
                match traces.try_recv() {
                    Ok(trace) => resource_spans.extend(convert(&trace, service)),
                    Err(TryRecvError::Lagged(_)) => {}
                    Err(TryRecvError::Empty | TryRecvError::Closed) => break,
                }
            }
            let sent = client.export(ExportTraceServiceRequest { resource_spans }).await;
            match (std::mem::replace(&mut is_failing, sent.is_err()), sent) {
                (false, Err(status)) => {
                    tracing::warn!(%collector, error = status.message(), "traces are dropped: the collector does not take them");
                }
                (true, Ok(_)) => tracing::info!(%collector, "the collector takes traces again"),
                (false, Ok(_)) | (true, Err(_)) => {}
            }
        }
    }
}

fn convert(trace: &Trace, service: &str) -> Vec<otel::ResourceSpans> {
    let number = |hex: &str| u128::from_str_radix(hex, 16).unwrap_or_default().to_be_bytes();
    let first = rand::rng().random_range(1..u64::MAX / 2);
    let id = |at: usize| (first + at as u64).to_be_bytes().to_vec();
    let outside = trace.parent.as_deref().map(|hex| number(hex)[8..].to_vec());
    let nanos = |us: u64| trace.began_us.saturating_add(us).saturating_mul(1_000);
    let convert = |(at, span): (usize, &super::Span)| {
        let mut attributes = vec![pair("peer_ring.outcome", &span.outcome)];
        attributes.extend(span.peer.iter().map(|peer| pair("peer_ring.peer", peer)));
        if span.kind == SpanKind::Command {
            attributes.push(pair("peer_ring.epoch", &trace.epoch));
            attributes.push(pair("peer_ring.partition", &trace.partition));
            attributes.extend(trace.slowest.iter().map(|it| pair("peer_ring.slowest", &it.node)));
        }
        let event = |note: &super::Note| span::Event {
            time_unix_nano: nanos(note.at_us),
            name: note.text.clone(),
            ..Default::default()
        };
        let kind = match span.kind {
            SpanKind::Call => span::SpanKind::Client,
            SpanKind::Command | SpanKind::Served => span::SpanKind::Server,
        };
        let failed = || otel::Status {
            message: span.outcome.clone(),
            code: status::StatusCode::Error.into(),
        };
        let converted = otel::Span {
            trace_id: number(&trace.id).to_vec(),
            span_id: id(at),
            parent_span_id: span.parent.map(id).or_else(|| outside.clone()).unwrap_or_default(),
            name: span.name.clone(),
            kind: kind.into(),
            start_time_unix_nano: nanos(span.start_us),
            end_time_unix_nano: nanos(span.start_us + span.took_us),
            attributes,
            events: span.notes.iter().map(event).collect(),
            status: span.is_failed.then(failed),
            ..Default::default()
        };
        let attributes =
            vec![pair("service.name", &service), pair("service.instance.id", &span.node)];
        otel::ResourceSpans {
            resource: Some(Resource { attributes, ..Default::default() }),
            scope_spans: vec![otel::ScopeSpans { spans: vec![converted], ..Default::default() }],
            ..Default::default()
        }
    };
    trace.spans.iter().enumerate().map(convert).collect()
}

fn pair(key: &str, value: &impl ToString) -> KeyValue {
    let value = Some(AnyValue { value: Some(any_value::Value::StringValue(value.to_string())) });
    KeyValue { key: key.to_owned(), value, ..Default::default() }
}
