//! `peer-ring wait`: waits until all data is replicated, or a node is safe to stop.

use std::time::Duration;

use anyhow::anyhow;
use clap::Args;
use peer_ring_fronts::time;
use serde::Deserialize;
use tokio::time::{Instant, sleep};

use crate::exit::{CommandFailure, Exit, OrExit, complain, say};
use crate::http::{self, AskError, NodeAnswer, NodeClient};
use crate::whom::{NodeAddressArgs, read, runtime};

/// The polling interval.
const PAUSE: Duration = Duration::from_millis(250);
/// The timeout of the last request, however little time remains.
const LAST: Duration = Duration::from_secs(1);
/// How often an unchanged reason for waiting is printed again.
const SAY_EVERY: Duration = Duration::from_secs(5);

/// Waits until all data is replicated, or until a node is safe to stop.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Keeps waiting if the node is not reachable yet. Prints the reason for waiting to standard error.

--safe-to-stop ends with a reservation: no other node is told that it may stop, if the two together
would cost a partition its majority. It lasts until this node has restarted, or for --reserve. It is
an order, so a user without that right is warned, and gets the answer without a reservation.

Examples:
  peer-ring wait --replicated
  peer-ring wait --safe-to-stop --timeout 120 && systemctl restart peer-ring
  peer-ring wait --safe-to-stop --steady 5    # before a stop, while load balancers catch up

Exits with 0 if the condition is met, 1 on timeout, 69 if the node is unreachable at the timeout.")]
pub struct WaitArgs {
    #[command(flatten)]
    what: WaitCondition,
    /// Timeout, in seconds or with a unit, such as 2m. By default, waits forever.
    #[arg(long, value_name = "SECONDS", value_parser = span)]
    timeout: Option<Duration>,
    /// Number of seconds for which the condition must hold without interruption.
    #[arg(long, value_name = "SECONDS", value_parser = span, default_value = "0")]
    steady: Duration,
    /// For how long --safe-to-stop reserves the right to stop, an hour at most. 0 only asks, and disregards the reservations of others.
    #[arg(long, value_name = "SECONDS", value_parser = reservation, default_value = "60", conflicts_with = "replicated")]
    reserve: Duration,
    #[command(flatten)]
    whom: NodeAddressArgs,
}

#[derive(Clone, Debug, Args)]
#[group(required = true, multiple = false)]
struct WaitCondition {
    /// Wait until every member has all its data and no transfer is in progress.
    #[arg(long)]
    replicated: bool,
    /// Wait until every partition keeps a majority of its owners without this node.
    #[arg(long)]
    safe_to_stop: bool,
}

impl WaitArgs {
    /// Waits until all data is replicated, and the other nodes have had time to report otherwise.
    pub fn replicated(whom: NodeAddressArgs, timeout: Option<Duration>) -> Self {
        let what = WaitCondition { replicated: true, safe_to_stop: false };
        Self { what, timeout, steady: Duration::from_secs(1), reserve: Duration::ZERO, whom }
    }
}

/// Why the condition does not hold.
#[derive(Deserialize)]
struct No {
    reason: String,
}

/// Waits for the condition.
///
/// # Errors
/// The condition is not met before the timeout.
pub fn wait(options: &WaitArgs) -> Result<Exit, CommandFailure> {
    runtime()?.block_on(async {
        let deadline = options.timeout.map(|timeout| Instant::now() + timeout);
        let (path, done) = options.what.asked();
        let steady = options.steady;
        let mut told = LastLine::default();
        let mut since = None;
        loop {
            let left = deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
            let limit = left.map_or(http::TIMEOUT, |left| left.clamp(LAST, http::TIMEOUT));
            let answer = ask(options.whom.client(), path, limit).await;
            if !matches!(answer, Ok(None)) {
                since = None;
            }
            let is_steady = matches!(answer, Ok(None))
                && since.get_or_insert_with(Instant::now).elapsed() >= steady;
            let answer = match is_steady && options.what.safe_to_stop && !options.reserve.is_zero()
            {
                true => reserve(options).await,
                false => answer,
            };
            let why = match answer {
                Ok(None) if is_steady => {
                    say(done);
                    return Ok(Exit::Ok);
                }
                Ok(None) => {
                    let cause = anyhow!(
                        "the condition is met, but has not held for {} s yet",
                        steady.as_secs_f64()
                    );
                    CommandFailure { exit: Exit::Failed, cause }
                }
                Ok(Some(reason)) => {
                    CommandFailure { exit: Exit::Failed, cause: anyhow!("{reason}") }
                }
                Err(failure) if failure.exit == Exit::Unavailable => failure,
                Err(failure) => return Err(failure),
            };
            if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                return Err(why.cause.context("timed out")).or_exit(why.exit);
            }
            told.say(format!("{:#}", why.cause));
            // Two nodes that ask for a reservation in step would both be refused each time.
            sleep(PAUSE / 2 + PAUSE.mul_f32(rand::random())).await;
        }
    })
}

/// A number of seconds, or a time with a unit.
pub fn span(text: &str) -> Result<Duration, String> {
    let seconds = text.parse().map(Duration::from_secs).ok();
    let span = seconds.or_else(|| time::parse(text));
    span.ok_or_else(|| "give seconds, such as 120, or 2m".to_owned())
}

impl WaitCondition {
    fn asked(&self) -> (&'static str, &'static str) {
        match self.safe_to_stop {
            true => ("/safe-to-stop", "the node may be stopped now"),
            false => ("/v1/replicated", "all data is replicated"),
        }
    }
}

/// Returns why the condition does not hold at this node, or `None` if it holds.
async fn ask(
    node: NodeClient<'_>,
    path: &str,
    limit: Duration,
) -> Result<Option<String>, CommandFailure> {
    let answer = node.get_within(path, limit).await;
    let NodeAnswer { status, body } = answer.map_err(AskError::into_failure)?;
    match status {
        200 => Ok(None),
        503 => Ok(Some(read::<No>(&body)?.reason)),
        _ => Err(anyhow!("{}{path}: {status}: {body}", node.address).into()),
    }
}

fn reservation(text: &str) -> Result<Duration, String> {
    let span = span(text).map_err(|why| why.to_string())?;
    if span > Duration::from_secs(3_600) { Err("an hour at most".to_owned()) } else { Ok(span) }
}

/// As [`ask`], and takes a reservation.
async fn reserve(options: &WaitArgs) -> Result<Option<String>, CommandFailure> {
    let path = format!("/v1/reserve-stop?seconds={}", options.reserve.as_secs().max(1));
    let answer = options.whom.client().order("POST", &path, "").await;
    match answer.map_err(AskError::into_failure)? {
        NodeAnswer { status: 503, body } => {
            Ok(Some(read::<No>(&body).map_or(body, |no| no.reason)))
        }
        // The node is of an earlier release, or this user may give no orders.
        answer @ NodeAnswer { status: 401 | 403 | 404 | 405, .. } => {
            let why = options.whom.body(&path, Ok(answer)).err().map(|it| it.cause.to_string());
            complain(format_args!("warning: no reservation was made: {}", why.unwrap_or_default()));
            Ok(None)
        }
        answer => options.whom.body(&path, Ok(answer)).map(|_| None),
    }
}

/// The last printed reason for waiting, and when it was printed.
#[derive(Default)]
struct LastLine(Option<(String, Instant)>);

impl LastLine {
    fn say(&mut self, what: String) {
        let is_known =
            self.0.as_ref().is_some_and(|(said, at)| *said == what && at.elapsed() < SAY_EVERY);
        if !is_known {
            complain(format_args!("waiting: {what}"));
            self.0 = Some((what, Instant::now()));
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        options: WaitArgs,
    }

    #[test]
    fn one_thing_is_waited_for() {
        let line = |line: &str| Line::try_parse_from(line.split(' '));
        assert!(line("wait").is_err());
        assert!(line("wait --replicated --safe-to-stop").is_err());
        let safe = line("wait --safe-to-stop").unwrap().options;
        assert_eq!(safe.what.asked().0, "/safe-to-stop");
        let replicated = line("wait --replicated --timeout 3").unwrap().options;
        assert_eq!(replicated.what.asked().0, "/v1/replicated");
        assert_eq!(replicated.timeout, Some(Duration::from_secs(3)));
        let replicated = line("wait --replicated --timeout 2m").unwrap().options;
        assert_eq!(replicated.timeout, Some(Duration::from_secs(120)));
        assert!(line("wait --replicated --timeout soon").is_err());
    }
}
