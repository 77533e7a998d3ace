//! The I/O half: a resolver and a clock around a [`Directory`].

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use peer_ring_core::actor::{self, Actor, Now, Outbox};
use peer_ring_discovery_core::dns::{Directory, In, LookupResult, Out};
use rand::RngExt;
use tokio::time::{Instant, sleep_until};

use super::ask::DnsResolver;
use super::lookup::{LookupReport, look_up};
use super::names::NameCache;
use super::settings::{RecordQuery, Settings};
use crate::{BadSetting, Facts, Source, SourceError};

/// How often a persistent problem is logged.
const COMPLAINT_INTERVAL: Duration = Duration::from_secs(10);

/// The source `dns`.
pub struct Dns {
    settings: Settings,
    query: RecordQuery,
}

impl Dns {
    /// A source that reports the nodes in a name's records.
    ///
    /// # Errors
    /// [`BadSetting`] when the settings are invalid.
    pub fn new(settings: Settings) -> Result<Self, BadSetting> {
        settings.check()?;
        let query = settings.query()?;
        Ok(Self { settings, query })
    }
}

impl Source for Dns {
    fn run(self: Box<Self>, facts: Facts) -> BoxFuture<'static, Result<(), SourceError>> {
        run(*self, facts).boxed()
    }
}

async fn run(dns: Dns, facts: Facts) -> Result<(), SourceError> {
    let Dns { settings, query } = dns;
    let asker = DnsResolver::new(&settings).map_err(|error| SourceError {
        source_name: "dns",
        reason: format!("the system's settings cannot be used, give `servers`: {error}"),
    })?;
    let performer = DnsDriver {
        directory: Directory::new(settings.pace()),
        names: Arc::new(NameCache::new(facts.clone(), settings.pace())),
        settings,
        asker,
        query,
        asking: None,
        began: Instant::now(),
        complained_at: None,
        is_in_trouble: false,
    };
    performer.run(&facts).await;
    Ok(())
}

struct DnsDriver {
    directory: Directory,
    settings: Settings,
    asker: DnsResolver,
    query: RecordQuery,
    names: Arc<NameCache>,
    asking: Option<BoxFuture<'static, LookupReport>>,
    began: Instant,
    complained_at: Option<Instant>,
    /// Whether the last log line reported a problem.
    is_in_trouble: bool,
}

impl DnsDriver {
    async fn run(mut self, facts: &Facts) {
        let mut out = Outbox::new();
        loop {
            let deadline = self.directory.deadline();
            let found = tokio::select! {
                biased;
                () = facts.closed() => return,
                found = finished(&mut self.asking) => Some(found),
                () = reaches(self.began, deadline) => None,
            };
            match found {
                Some(found) => {
                    self.complain(&found);
                    if found.answer == LookupResult::Failed {
                        self.renew();
                    }
                    let jitter = rand::rng().random_range(0.5..1.0);
                    let input = In::Answered { answer: found.answer, jitter };
                    self.directory.handle(self.now(), input, &mut out);
                }
                None => self.directory.wake(self.now(), &mut out),
            }
            while let Some(order) = out.pop() {
                match order {
                    Out::Ask => {
                        let asking = look_up(
                            self.asker.clone(),
                            self.query.clone(),
                            Arc::clone(&self.names),
                        );
                        self.asking = Some(asking.boxed());
                    }
                    Out::Fact(fact) => {
                        if !facts.say(fact).await {
                            return;
                        }
                    }
                }
            }
        }
    }

    /// Starts over after a failure.
    fn renew(&mut self) {
        if let Err(error) = self.asker.renew(&self.settings) {
            tracing::debug!(%error, "keeping the previous DNS servers");
        }
    }

    fn now(&self) -> Now {
        let nanos = u64::try_from(self.began.elapsed().as_nanos()).unwrap_or(u64::MAX);
        // Nothing in a directory depends on the wall clock.
        Now { tick: actor::Instant(nanos), ..Now::default() }
    }

    /// Logs a problem when it starts, periodically while it lasts, and when it ends.
    fn complain(&mut self, found: &LookupReport) {
        if found.problems.is_empty() {
            if std::mem::take(&mut self.is_in_trouble) {
                tracing::info!("dns resolves all nodes again");
            }
            return;
        }
        let now = Instant::now();
        if self.complained_at.is_none_or(|last| now >= last + COMPLAINT_INTERVAL) {
            self.complained_at = Some(now);
            self.is_in_trouble = true;
            let problems = &found.problems;
            match found.answer {
                LookupResult::Listed { .. } => {
                    tracing::warn!(?problems, "some nodes that dns lists cannot be resolved")
                }
                LookupResult::Nothing | LookupResult::Failed => {
                    tracing::warn!(?problems, "dns returned no nodes: keeping the known nodes");
                }
            }
        }
    }
}

/// Waits for the query in flight. Never completes if there is none.
async fn finished(asking: &mut Option<BoxFuture<'static, LookupReport>>) -> LookupReport {
    let Some(future) = asking else { return futures::future::pending().await };
    let found = future.await;
    *asking = None;
    found
}

async fn reaches(began: Instant, deadline: Option<actor::Instant>) {
    match deadline {
        Some(at) => sleep_until(began + Duration::from_nanos(at.0)).await,
        None => futures::future::pending().await,
    }
}

#[cfg(test)]
mod tests;
