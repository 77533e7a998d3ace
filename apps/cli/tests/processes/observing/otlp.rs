//! Traces as an OpenTelemetry collector gets them.

use std::sync::{Arc, Mutex};

use opentelemetry_proto::tonic::collector::trace::v1::trace_service_server::{
    TraceService, TraceServiceServer,
};
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use opentelemetry_proto::tonic::trace::v1::ResourceSpans;
use peer_ring_testkit::{PATIENCE, ports, until};
use tonic::{Request, Response, Status};

use super::key_of_n2;
use crate::harness::cluster::Cluster;

#[derive(Clone, Default)]
struct Collector(Arc<Mutex<Vec<ResourceSpans>>>);

#[tonic::async_trait]
impl TraceService for Collector {
    async fn export(
        &self,
        request: Request<ExportTraceServiceRequest>,
    ) -> Result<Response<ExportTraceServiceResponse>, Status> {
        self.0.lock().unwrap().extend(request.into_inner().resource_spans);
        Ok(Response::new(ExportTraceServiceResponse::default()))
    }
}

#[test]
fn a_clients_trace_goes_on_over_three_nodes_once_the_collector_is_up() {
    let address = format!("127.0.0.1:{}", ports::free(1));
    let cluster = Cluster::start_with(&format!("traces: {{otlp: 'http://{address}'}}\n"));
    let key = key_of_n2(&cluster);
    until("it misses the collector", PATIENCE, || cluster.said(0).contains("traces are dropped"));
    let (collector, runtime) = (Collector::default(), tokio::runtime::Runtime::new().unwrap());
    let server =
        tonic::transport::Server::builder().add_service(TraceServiceServer::new(collector.clone()));
    runtime.spawn(server.serve(address.parse().unwrap()));

    let mut client = cluster.http(0).with_header(&format!(
        "traceparent: 00-{}-{}-01",
        "ab".repeat(16),
        "cd".repeat(8)
    ));
    until("all three have a span", PATIENCE, || {
        client.put(&format!("/v1/kv/default/{key}"), "v").unwrap();
        let all = collector.0.lock().unwrap();
        ["n1", "n2", "n3"]
            .iter()
            .all(|name| all.iter().any(|it| format!("{:?}", it.resource).contains(name)))
    });
    let all = collector.0.lock().unwrap();
    let spans: Vec<_> = all.iter().map(|it| &it.scope_spans[0].spans[0]).collect();
    for span in &spans {
        assert_eq!(span.trace_id, [0xab; 16]);
        assert!(
            span.start_time_unix_nano > 1 << 60
                && span.start_time_unix_nano <= span.end_time_unix_nano
        );
        match span.name.as_str() {
            "kv write" => assert_eq!(span.parent_span_id, [0xcd; 8]),
            _ => assert!(spans.iter().any(|it| it.span_id == span.parent_span_id), "{span:?}"),
        }
    }
}
