//! The routes for clients: `/register-change` and `/change`.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::extract::State;
use axum::extract::rejection::JsonRejection;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use peer_ring::{Failure, Handle};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::function;
use crate::registers::{Command, Registers, parse};

const FUNCTIONS_MAX: usize = 1_000;

struct Proposer {
    registers: Handle<Registers>,
    /// They belong to this process, and end with it.
    functions: Mutex<HashMap<String, Value>>,
    /// The keys with a change in flight that asked to fail fast.
    busy: Mutex<HashSet<String>>,
}

/// An error response: its status, its code, and its cause.
pub struct Problem(pub StatusCode, pub &'static str, pub String);

#[derive(Deserialize)]
struct Registration {
    name: String,
    body: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Change {
    name: String,
    key: String,
    #[serde(default)]
    params: Value,
    /// Fail instead of queueing behind another such change of this key at this node.
    #[serde(default)]
    fail_fast: bool,
}

/// Marks a key as busy while it lives.
struct Busy<'a>(&'a Proposer, &'a str);

pub fn router(registers: Handle<Registers>) -> Router {
    let proposer = Proposer { registers, functions: Mutex::default(), busy: Mutex::default() };
    let routes =
        Router::new().route("/register-change", post(register)).route("/change", post(change));
    routes.with_state(Arc::new(proposer))
}

async fn register(
    State(proposer): State<Arc<Proposer>>,
    request: Result<Json<Registration>, JsonRejection>,
) -> Result<&'static str, Problem> {
    let Json(Registration { name, body }) = request?;
    proposer.registers.healthy().map_err(Problem::off)?;
    if function::built_in(&name).is_some() {
        return Err(Problem::bad("CantEvalBody", format!("{name} is built in")));
    }
    // The original's clients send JavaScript. As a constant, it would replace the register's value.
    if body.is_string() {
        let why =
            r#"a function is a JSON expression, not code; a constant text is ["quote", TEXT]"#;
        return Err(Problem::bad("CantEvalBody", why));
    }
    if !function::is_valid(&body) {
        return Err(Problem::bad(
            "CantEvalBody",
            "an array must be an operation with its arguments",
        ));
    }
    let mut functions = lock(&proposer.functions);
    if functions.len() == FUNCTIONS_MAX && !functions.contains_key(&name) {
        return Err(Problem::bad(
            "CantEvalBody",
            format!("a node keeps {FUNCTIONS_MAX} functions"),
        ));
    }
    functions.insert(name, body);
    Ok("OK")
}

async fn change(
    State(proposer): State<Arc<Proposer>>,
    request: Result<Json<Change>, JsonRejection>,
) -> Result<Json<Value>, Problem> {
    let Json(Change { name, key, params, fail_fast }) = request?;
    let function =
        lock(&proposer.functions).get(&name).cloned().or_else(|| function::built_in(&name));
    let function = function.or_else(|| function::versioned_read(&name));
    let function = function.ok_or(Problem(StatusCode::NOT_FOUND, "UnknownChangeFunction", name))?;
    if fail_fast && !lock(&proposer.busy).insert(key.clone()) {
        return Err(Problem::bad(
            "ConcurrentRequestError",
            "another change of this key is in flight",
        ));
    }
    let _busy = fail_fast.then(|| Busy(&proposer, &key));
    let value = proposer.registers.ask(Command::change(&key, &function, &params)).await?;
    let value = value.and_then(|text| parse(text.as_bytes()));
    Ok(Json(json!({ "value": value.map_err(|why| Problem::bad("UpdateError", why))? })))
}

impl Drop for Busy<'_> {
    fn drop(&mut self) {
        lock(&self.0.busy).remove(self.1);
    }
}

impl Problem {
    pub fn bad(code: &'static str, cause: impl ToString) -> Self {
        Self(StatusCode::BAD_REQUEST, code, cause.to_string())
    }

    pub fn off(cause: impl ToString) -> Self {
        Self(StatusCode::INTERNAL_SERVER_ERROR, "ProposerIsOff", cause.to_string())
    }
}

impl From<Failure> for Problem {
    fn from(failure: Failure) -> Self {
        match failure {
            _ if failure.may_have_happened() => Self::bad("CommitError", failure),
            Failure::NotReady | Failure::Stopping { .. } => Self::off(failure),
            Failure::BadCommand | Failure::Panicked => Self::bad("UnknownError", failure),
            _ => Self::bad("PrepareError", failure),
        }
    }
}

impl From<JsonRejection> for Problem {
    fn from(rejection: JsonRejection) -> Self {
        Self::bad("UnknownError", rejection.body_text())
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        (self.0, Json(json!({ "code": self.1, "err": self.2 }))).into_response()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
