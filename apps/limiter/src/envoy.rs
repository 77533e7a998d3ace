//! The front for Envoy: its rate limit service, version 3.
//!
//! Each descriptor of a request is a hit. A request that is refused costs nothing, unless its domain is `independent`.

#[doc(hidden)]
pub mod messages;

use std::sync::Arc;

use peer_ring::Failure;
use tonic::codegen::BoxFuture;
use tonic::server::{Grpc, UnaryService};
use tonic::service::Routes;
use tonic::{Request, Response, Status};
use tonic_prost::ProstCodec;

use self::messages::{
    Code, DescriptorStatus, PATH, RateLimit, RateLimitDescriptor, RateLimitRequest,
    RateLimitResponse, Seconds, Unit as Shown,
};
use crate::decision::Decision;
use crate::limit::Limit;
use crate::limiter::{Limiter, Target};
use crate::period::{Period, Unit};
use crate::requests::Requests;
use crate::rules;

const REQUEST_BYTES_MAX: usize = 64 * 1024;

/// The service. It checks no rights.
#[must_use]
pub fn routes(limiter: Limiter) -> Routes {
    let service = Service(Arc::new(Requests::new(limiter)));
    let serve = |request: axum::extract::Request| async move {
        let mut grpc =
            Grpc::new(ProstCodec::default()).max_decoding_message_size(REQUEST_BYTES_MAX);
        grpc.unary(service, request).await
    };
    Routes::default().into_axum_router().route(PATH, axum::routing::any(serve)).into()
}

#[derive(Clone)]
struct Service(Arc<Requests>);

impl UnaryService<RateLimitRequest> for Service {
    type Response = RateLimitResponse;
    type Future = BoxFuture<Response<RateLimitResponse>, Status>;

    fn call(&mut self, request: Request<RateLimitRequest>) -> Self::Future {
        let service = self.clone();
        Box::pin(
            async move { service.should_rate_limit(request.into_inner()).await.map(Response::new) },
        )
    }
}

impl Service {
    async fn should_rate_limit(
        &self,
        RateLimitRequest { domain, descriptors, hits_addend }: RateLimitRequest,
    ) -> Result<RateLimitResponse, Status> {
        if domain.is_empty() || descriptors.is_empty() {
            return Err(Status::invalid_argument("give a domain and at least one descriptor"));
        }
        let limiter = self.0.limiter();
        let targets = descriptors.iter().map(|descriptor| self.target(&domain, descriptor));
        let targets: Vec<_> = targets.collect::<Result<_, _>>()?;
        let unlimited = DescriptorStatus { code: Code::Ok.into(), ..DescriptorStatus::default() };
        let (mut statuses, mut hits, mut places) =
            (vec![unlimited; targets.len()], Vec::new(), Vec::new());
        for (place, (descriptor, target)) in descriptors.iter().zip(targets).enumerate() {
            let cost = descriptor.hits_addend.unwrap_or(hits_addend.max(1).into());
            match target {
                Some(target) if descriptor.is_negative_hits => {
                    statuses[place] = status(&target, limiter.refund(&target, cost).await)?;
                }
                Some(target) => {
                    hits.push((target, cost));
                    places.push(place);
                }
                None => {}
            }
        }
        let decided = match limiter.rules().is_independent(&domain) {
            true => limiter.hit_all(&hits).await.into_iter().map(Some).collect(),
            false => self.0.decide(&hits).await,
        };
        for ((place, (target, _)), decided) in places.into_iter().zip(&hits).zip(decided) {
            if let Some(decided) = decided {
                statuses[place] = status(target, decided)?;
            }
        }
        let is_over = statuses.iter().any(|status| status.code() == Code::OverLimit);
        let overall_code = if is_over { Code::OverLimit } else { Code::Ok }.into();
        Ok(RateLimitResponse { overall_code, statuses })
    }

    /// A descriptor under the limit that it brings, or else under its rule.
    fn target(
        &self,
        domain: &str,
        descriptor: &RateLimitDescriptor,
    ) -> Result<Option<Target>, Status> {
        let pairs =
            descriptor.entries.iter().map(|entry| (entry.key.as_str(), entry.value.as_str()));
        let Some(own) = descriptor.limit else {
            return match self.0.limiter().target(domain, pairs) {
                None if !self.0.limiter().rules().has_domain(domain) => {
                    Err(Status::not_found("the rules have no such domain"))
                }
                target => Ok(target),
            };
        };
        let unit = match own.unit() {
            Shown::Second => "second",
            Shown::Minute => "minute",
            Shown::Hour => "hour",
            Shown::Day => "day",
            Shown::Month => "month",
            Shown::Year => "year",
            Shown::Unknown | Shown::Week => "unknown",
        };
        let limit =
            unit.parse().and_then(|period| Limit::of(own.requests_per_unit.into(), period).build());
        let limit =
            limit.or(Err(Status::invalid_argument("a descriptor's limit has no known unit")))?;
        Ok(Some(Target::named(&rules::key_of(domain, pairs), limit, true)))
    }
}

fn status(target: &Target, decided: Result<Decision, Failure>) -> Result<DescriptorStatus, Status> {
    let decision = match decided {
        Ok(decision) => decision,
        // An error would let the request pass, unless Envoy is set to deny on errors.
        Err(Failure::TooLarge { .. }) => Decision { is_over: true, ..Decision::default() },
        Err(failure) => return Err(Status::unavailable(failure.to_string())),
    };
    let (limit, narrow) = (target.limit(), |number: u64| number.try_into().unwrap_or(u32::MAX));
    let unit = match limit.period() {
        Period::Millis(1_000) => Shown::Second,
        Period::Millis(60_000) => Shown::Minute,
        Period::Millis(3_600_000) => Shown::Hour,
        Period::Millis(86_400_000) | Period::Calendar(Unit::Day, _) => Shown::Day,
        Period::Millis(_) => Shown::Unknown,
        Period::Calendar(Unit::Week, _) => Shown::Week,
        Period::Calendar(Unit::Month, _) => Shown::Month,
        Period::Calendar(Unit::Year, _) => Shown::Year,
    };
    let name = target.rule().unwrap_or_default().to_owned();
    // Envoy's headers drop the fraction of a second, so it is rounded up here.
    let seconds =
        crate::decision::seconds(decision.retry_after.unwrap_or(decision.reset_after)) as i64;
    Ok(DescriptorStatus {
        code: if decision.is_admitted() { Code::Ok } else { Code::OverLimit }.into(),
        current_limit: Some(RateLimit {
            name,
            requests_per_unit: narrow(limit.count()),
            unit: unit.into(),
        }),
        limit_remaining: narrow(decision.remaining),
        duration_until_reset: Some(Seconds { seconds }),
    })
}
