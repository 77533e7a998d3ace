//! The HTTP front.
//!
//! A budget is at `/v1/limiter/keys/{key}?limit=&period=`, or at `/v1/limiter/rules/{domain}/{key}/{value}` with
//! any number of pairs. `POST` is a hit or a renewal, `GET` a peek, `PATCH` a refund or a release, and `DELETE` a reset.

use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::http::{Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodFilter, get, on};
use axum::{Json, Router};
use peer_ring::Failure;
use peer_ring_fronts::HttpError;
use serde_json::{Value, json};

use crate::decision::Ticket;
use crate::headers;
use crate::limit::{Algorithm, LimitBuilder};
use crate::limiter::{Limiter, Target};
use crate::rules::Rule;

const RULES: &str = "/v1/limiter/rules";

/// The routes. They check no rights.
pub fn router(limiter: Limiter) -> Router {
    let methods =
        MethodFilter::GET.or(MethodFilter::POST).or(MethodFilter::PATCH).or(MethodFilter::DELETE);
    Router::new()
        .route("/v1/limiter/keys/{*key}", on(methods, of_key))
        .route("/v1/limiter/rules/{*descriptor}", on(methods, of_rule))
        .route(RULES, get(list))
        .with_state(limiter)
}

type Settings = Vec<(String, String)>;

async fn of_key(
    State(limiter): State<Limiter>,
    method: Method,
    key: Result<Path<String>, PathRejection>,
    query: Result<Query<Settings>, QueryRejection>,
) -> Result<Response, HttpError> {
    let (Path(key), Query(mut query)) =
        (key.map_err(bad_parameter)?, query.map_err(bad_parameter)?);
    let call = Call::take(&method, &mut query)?;
    let limit =
        LimitBuilder::parse(query.iter().map(|(name, text)| (name.as_str(), text.as_str())));
    call.run(&limiter, &Target::new(key, limit.map_err(bad_parameter)?)).await
}

async fn of_rule(
    State(limiter): State<Limiter>,
    method: Method,
    uri: Uri,
    query: Result<Query<Settings>, QueryRejection>,
) -> Result<Response, HttpError> {
    let Query(mut query) = query.map_err(bad_parameter)?;
    let call = Call::take(&method, &mut query)?;
    if let Some((name, _)) = query.first() {
        return Err(bad_parameter(format!(
            "{name}: the rule has the limit; give only cost or slot"
        )));
    }
    // A value may have an encoded slash, so the path is split before it is decoded.
    let parts = uri.path().split('/').skip(RULES.split('/').count());
    let parts = parts.map(|part| percent_encoding::percent_decode_str(part).decode_utf8());
    let parts: Vec<_> = parts.collect::<Result<_, _>>().map_err(bad_parameter)?;
    let Some((domain, pairs)) =
        parts.split_first().filter(|_| parts.len() > 1 && parts.len() % 2 == 1)
    else {
        return Err(bad_parameter(
            "give a domain, and then one or more keys, each with a value; write a slash in a value as %2F",
        ));
    };
    match limiter.target(domain, pairs.chunks(2).map(|pair| (&*pair[0], &*pair[1]))) {
        Some(target) => call.run(&limiter, &target).await,
        None if limiter.rules().has_domain(domain) => {
            Ok(Json(json!({ "admitted": true, "rule": null })).into_response())
        }
        None => {
            let message = format!("the rules have no domain {domain:?}");
            Err(HttpError::new(StatusCode::NOT_FOUND, "unknown_domain", message))
        }
    }
}

async fn list(State(limiter): State<Limiter>) -> Json<Value> {
    let shown = |Rule { name, limit }: &Rule| {
        json!({
            "name": name,
            "limit": limit.count(),
            "period": limit.period().to_string(),
            "algorithm": limit.algorithm().to_string(),
            "burst": limit.burst(),
            "mode": limit.mode().to_string(),
            "slack": limit.slack(),
            "lease_ms": limit.lease().as_millis(),
            "shadow": limit.is_shadow(),
            "overshoot_max": limit.overshoot_max(),
            "undershoot_max": limit.undershoot_max(),
        })
    };
    Json(json!({ "rules": limiter.rules().all().iter().map(shown).collect::<Vec<_>>() }))
}

#[derive(Clone, Copy)]
enum Call {
    Hit(u64),
    Peek(u64),
    Refund(u64),
    Release(Ticket),
    Renew(Ticket, u64),
    Reset,
}

impl Call {
    /// Removes the call's own parameters from the query.
    fn take(method: &Method, query: &mut Settings) -> Result<Self, HttpError> {
        let is_repeated = |at: &usize| query[..*at].iter().any(|it| it.0 == query[*at].0);
        if let Some(at) = (0..query.len().min(32)).find(is_repeated) {
            return Err(bad_parameter(format!("{}: it is given twice", query[at].0)));
        }
        let mut take =
            |name: &str| query.iter().position(|it| it.0 == name).map(|at| query.remove(at).1);
        let cost = take("cost")
            .map(|it| it.parse())
            .transpose()
            .or(Err(bad_parameter("cost: give a whole number")))?;
        let slot = take("slot")
            .map(|it| it.parse())
            .transpose()
            .map_err(|why| bad_parameter(format!("slot: {why}")))?;
        match (method, cost, slot) {
            (&Method::POST, cost, None) => Ok(Self::Hit(cost.unwrap_or(1))),
            (&Method::POST, cost, Some(slot)) => Ok(Self::Renew(slot, cost.unwrap_or(1))),
            (&Method::GET | &Method::HEAD, cost, None) => Ok(Self::Peek(cost.unwrap_or(1))),
            (&Method::PATCH, Some(cost), None) => Ok(Self::Refund(cost)),
            (&Method::PATCH, None, Some(slot)) => Ok(Self::Release(slot)),
            (&Method::DELETE, None, None) => Ok(Self::Reset),
            (&Method::PATCH, ..) => {
                Err(bad_parameter("give either the cost to refund, or the slot to release"))
            }
            (&Method::DELETE, ..) => Err(bad_parameter("a reset takes no cost and no slot")),
            _ => Err(bad_parameter("slot: only POST and PATCH take one")),
        }
    }

    async fn run(self, limiter: &Limiter, target: &Target) -> Result<Response, HttpError> {
        let has_slots = target.limit().algorithm() == Algorithm::Concurrency;
        let decided = match self {
            Self::Refund(_) if has_slots => {
                return Err(bad_parameter("cost: a slot is released by its name"));
            }
            Self::Release(_) | Self::Renew(..) if !has_slots => {
                return Err(bad_parameter("slot: only concurrency has slots"));
            }
            Self::Renew(slot, cost) => limiter.renew(target, slot, cost).await,
            Self::Hit(cost) => limiter.hit(target, cost).await,
            Self::Peek(cost) => limiter.peek(target, cost).await,
            Self::Refund(cost) => limiter.refund(target, cost).await,
            Self::Release(slot) => limiter.release(target, slot).await,
            Self::Reset => limiter.reset(target).await,
        };
        let decision = match (self, decided) {
            (Self::Release(_), Ok(decision)) if decision.is_over => {
                return Err(HttpError::new(
                    StatusCode::NOT_FOUND,
                    "unknown_slot",
                    "the slot has ended",
                ));
            }
            (_, Ok(decision)) => decision,
            (Self::Peek(_), Err(failure)) if failure.may_have_happened() => {
                let message = "the owners did not answer";
                return Err(HttpError::new(
                    StatusCode::SERVICE_UNAVAILABLE,
                    failure.code(),
                    message,
                ));
            }
            (_, Err(failure @ Failure::TooLarge { .. })) => {
                return Err(HttpError::failed(StatusCode::BAD_REQUEST, &failure));
            }
            (_, Err(failure)) => {
                return Err(HttpError::failed(StatusCode::SERVICE_UNAVAILABLE, &failure));
            }
        };
        let millis = |time: std::time::Duration| time.as_micros().div_ceil(1_000);
        let body = json!({
            "admitted": decision.is_admitted(),
            "over": decision.is_over,
            "rule": target.rule(),
            "remaining": decision.remaining,
            "retry_after_ms": decision.retry_after.map(millis),
            "reset_after_ms": millis(decision.reset_after),
            "delay_ms": millis(decision.delay),
            "slot": decision.slot.map(|slot| slot.to_string()),
        });
        let is_refused = matches!(self, Self::Hit(_) | Self::Renew(..)) && !decision.is_admitted();
        let status = if is_refused { StatusCode::TOO_MANY_REQUESTS } else { StatusCode::OK };
        let mut response = (status, [("cache-control", "no-store")], Json(body)).into_response();
        headers::add(response.headers_mut(), target, &decision);
        Ok(response)
    }
}

fn bad_parameter(why: impl ToString) -> HttpError {
    HttpError::new(StatusCode::BAD_REQUEST, "bad_parameter", why.to_string())
}
