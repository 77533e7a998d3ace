//! The front for Envoy: its rate limit service, version 3.
//!
//! Each descriptor of a request is a hit. A request that is refused costs nothing, unless its domain is `independent`.

mod health;
#[doc(hidden)]
pub mod messages;
mod metadata;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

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
use crate::metrics::CountedRules;
use crate::period::{Period, Unit};
use crate::requests::{Requests, is_refused};
use crate::rules::{self, Terms};

const REQUEST_BYTES_MAX: usize = 64 * 1024;

/// The service, and that of its health. They check no rights.
#[must_use]
pub fn routes(limiter: Limiter) -> Routes {
    let (health, service) =
        (health::Health(limiter.clone()), Service(Arc::new(Requests::new(limiter))));
    let routes = Routes::default().into_axum_router();
    routes.route(PATH, method(service)).route(health::PATH, method(health)).into()
}

fn method<R, S>(service: S) -> axum::routing::MethodRouter
where
    R: prost::Message + Default + 'static,
    S: UnaryService<R, Response: prost::Message + 'static, Future: Send>
        + Clone
        + Send
        + Sync
        + 'static,
{
    axum::routing::any(|request: axum::extract::Request| async move {
        let mut grpc =
            Grpc::new(ProstCodec::default()).max_decoding_message_size(REQUEST_BYTES_MAX);
        grpc.unary(service, request).await
    })
}

/// A descriptor, with what its entry in the rules says.
#[derive(Default)]
struct Matched<'a> {
    target: Option<Target>,
    terms: Option<&'a Terms>,
    /// How many units its period has, if it was given so.
    multiplier: Option<u32>,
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
        let (limiter, counted) = (self.0.limiter(), self.0.limiter().0.rules.current());
        let matched = descriptors.iter().map(|it| self.matched(&counted, &domain, it));
        let matched = without_replaced(matched.collect::<Result<_, _>>()?);
        if !counted.rules.has_domain(&domain) && descriptors.iter().any(|it| it.limit.is_none()) {
            limiter.0.astray.fetch_add(1, Ordering::Relaxed);
        }
        let unlimited = DescriptorStatus { code: Code::Ok.into(), ..DescriptorStatus::default() };
        let mut statuses = vec![unlimited; matched.len()];
        let (mut hits, mut places, mut quotas) = (Vec::new(), Vec::new(), Vec::new());
        let mut is_over = false;
        for (place, (descriptor, matched)) in descriptors.iter().zip(matched).enumerate() {
            let Matched { target: Some(target), terms, multiplier } = matched else { continue };
            let cost = descriptor.hits_addend.unwrap_or(hits_addend.max(1).into());
            if descriptor.is_negative_hits {
                statuses[place] = status(&target, multiplier, limiter.refund(&target, cost).await)?;
                is_over |= statuses[place].code() == Code::OverLimit;
            } else {
                quotas.extend(terms.is_some_and(|it| it.is_quota).then_some(hits.len()));
                hits.push((target, cost));
                places.push((place, terms, multiplier));
            }
        }
        let decided = match counted.rules.is_independent(&domain) {
            true => limiter.hit_all(&hits).await.into_iter().map(Some).collect(),
            false => self.0.decide(&hits, &quotas).await,
        };
        is_over |= is_refused(&decided, &quotas);
        let mut admitting = Vec::new();
        for (((place, terms, multiplier), (target, _)), decided) in
            places.into_iter().zip(&hits).zip(decided)
        {
            let Some(decided) = decided else { continue };
            statuses[place] = status(target, multiplier, decided)?;
            let told = terms.map(|it| &it.metadata).filter(|it| !it.is_empty());
            admitting.extend(told.filter(|_| statuses[place].code() == Code::Ok));
        }
        Ok(RateLimitResponse {
            overall_code: if is_over { Code::OverLimit } else { Code::Ok }.into(),
            statuses,
            dynamic_metadata: metadata::merged(admitting.into_iter()),
        })
    }

    /// A descriptor under the limit that it brings, or else under its rule.
    fn matched<'a>(
        &self,
        counted: &'a Arc<CountedRules>,
        domain: &str,
        descriptor: &RateLimitDescriptor,
    ) -> Result<Matched<'a>, Status> {
        let pairs =
            descriptor.entries.iter().map(|entry| (entry.key.as_str(), entry.value.as_str()));
        let Some(own) = descriptor.limit else {
            let Some(found) = counted.rules.follow(domain, pairs.clone()) else {
                return Ok(Matched::default());
            };
            let target = self.0.limiter().target_of(counted, &found, (domain, pairs));
            return Ok(Matched {
                target,
                terms: Some(found.terms),
                multiplier: found.terms.multiplier,
            });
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
        let period =
            unit.parse().and_then(|it: Period| it.times(own.unit_multiplier.unwrap_or(1).into()));
        let limit = period.and_then(|it| Limit::of(own.requests_per_unit.into(), it).build());
        let limit = limit
            .map_err(|why| Status::invalid_argument(format!("a descriptor's limit: {why}")))?;
        let target = Some(Target::named(&rules::key_of(domain, pairs), limit, true));
        Ok(Matched { target, terms: None, multiplier: own.unit_multiplier })
    }
}

/// Takes the limit from each descriptor whose rule another one replaces.
fn without_replaced(mut all: Vec<Matched<'_>>) -> Vec<Matched<'_>> {
    let replaced: BTreeSet<_> =
        all.iter().filter_map(|it| it.terms).flat_map(|it| &it.replaces).collect();
    for it in &mut all {
        if it.terms.and_then(|it| it.name.as_ref()).is_some_and(|name| replaced.contains(name)) {
            it.target = None;
        }
    }
    all
}

/// The unit that `multiplier` times is the period.
fn unit_of(period: &Period, multiplier: u64) -> Shown {
    let millis = match period {
        Period::Millis(millis) => millis / multiplier,
        Period::Calendar(unit, _) => unit.usual_millis(),
    };
    // Thirty days are no month, unless they were given as one.
    let may_be_named = multiplier > 1 || matches!(period, Period::Calendar(..));
    match millis {
        1_000 => Shown::Second,
        60_000 => Shown::Minute,
        3_600_000 => Shown::Hour,
        86_400_000 => Shown::Day,
        _ if !may_be_named => Shown::Unknown,
        _ if millis == Unit::Week.usual_millis() => Shown::Week,
        _ if millis == Unit::Month.usual_millis() => Shown::Month,
        _ if millis == Unit::Year.usual_millis() => Shown::Year,
        _ => Shown::Unknown,
    }
}

fn status(
    target: &Target,
    unit_multiplier: Option<u32>,
    decided: Result<Decision, Failure>,
) -> Result<DescriptorStatus, Status> {
    let decision = match decided {
        Ok(decision) => decision,
        // An error would let the request pass, unless Envoy is set to deny on errors.
        Err(Failure::TooLarge { .. }) => Decision { is_over: true, ..Decision::default() },
        Err(failure) => return Err(Status::unavailable(failure.to_string())),
    };
    let (limit, narrow) = (target.limit(), |number: u64| number.try_into().unwrap_or(u32::MAX));
    let unit = unit_of(limit.period(), unit_multiplier.unwrap_or(1).into());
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
            unit_multiplier,
        }),
        limit_remaining: narrow(decision.remaining),
        duration_until_reset: Some(Seconds { seconds }),
    })
}
