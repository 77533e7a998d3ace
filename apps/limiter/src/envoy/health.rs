//! The method `Check` of gRPC's health service, which Envoy and Kubernetes probe.

use std::future::{Ready, ready};

use prost::Message;
use tonic::server::UnaryService;
use tonic::{Request, Response, Status};

use crate::limiter::Limiter;

pub(super) const PATH: &str = "/grpc.health.v1.Health/Check";

/// The whole server, and the two names under which probes know the service.
const SERVICES: [&str; 3] = ["", "ratelimit", "envoy.service.ratelimit.v3.RateLimitService"];
const SERVING: i32 = 1;
const NOT_SERVING: i32 = 2;

#[derive(Clone, PartialEq, Message)]
pub(super) struct Asked {
    #[prost(string, tag = "1")]
    service: String,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Told {
    #[prost(int32, tag = "1")]
    status: i32,
}

#[derive(Clone)]
pub(super) struct Health(pub Limiter);

impl UnaryService<Asked> for Health {
    type Response = Told;
    type Future = Ready<Result<Response<Told>, Status>>;

    fn call(&mut self, request: Request<Asked>) -> Self::Future {
        if !SERVICES.contains(&&*request.get_ref().service) {
            return ready(Err(Status::not_found("there is no such service")));
        }
        let status = if self.0.node().is_ready() { SERVING } else { NOT_SERVING };
        ready(Ok(Response::new(Told { status })))
    }
}
