//! Executes the decisions of [`Registry`] against a registry, reconnecting as needed.

use std::convert::Infallible;

use peer_ring_core::actor::Outbox;
use peer_ring_core::membership::Sighting;
use peer_ring_discovery_core::registry::{In, Out, Registry, RegistryRequest};
use peer_ring_discovery_core::retry::Trouble;
use peer_ring_discovery_core::{Backoff, announcement};

use crate::backend::{Backend, Health, keep_at};
use crate::{Facts, SourceError};

/// A store of entries with leases: etcd or ZooKeeper.
pub(crate) trait RegistryServer: Send + 'static {
    /// The source, as the configuration calls it.
    const NAME: &'static str;

    /// The type of its connections.
    type Connection: RegistryConnection;

    /// Connects. May be dropped half-way.
    fn connect(&mut self) -> impl Future<Output = Result<Self::Connection, Trouble>> + Send;

    /// Records why the last connection or connection attempt ended.
    fn ended(&mut self, trouble: &Trouble);

    /// Releases the lease, which removes this node's entry. May be dropped half-way.
    fn give_back(&mut self, lease: i64) -> impl Future<Output = ()> + Send;
}

/// A connection to a registry, until it fails.
pub(crate) trait RegistryConnection: Send {
    /// Executes a request, and returns the result if the decision logic needs it.
    fn ask(
        &mut self,
        question: RegistryRequest,
    ) -> impl Future<Output = Result<Option<In>, Trouble>> + Send;

    /// Waits for the next event.
    fn next(&mut self) -> impl Future<Output = Result<In, Trouble>> + Send;
}

/// Keeps `own` registered and reports the other nodes, until the node stops listening.
pub(crate) async fn keep_in<S: RegistryServer>(
    server: S,
    own: Sighting,
    backoff: &Backoff,
    facts: Facts,
) -> Result<(), SourceError> {
    let registry = Registry::new(own.name.clone());
    keep_at(Registrar { server, own, registry }, backoff, facts).await
}

struct Registrar<S> {
    server: S,
    own: Sighting,
    registry: Registry,
}

impl<S: RegistryServer> Registrar<S> {
    /// Runs until a failure. Orders not yet executed remain in `out`.
    async fn work(
        &mut self,
        out: &mut Outbox<Out>,
        facts: &Facts,
        health: &Health,
    ) -> Result<Infallible, Trouble> {
        announcement::check(&self.own).map_err(Trouble::Misconfigured)?;
        let mut connection = self.server.connect().await?;
        self.registry.handle(In::Connected, out);
        loop {
            while let Some(order) = out.pop() {
                match order {
                    Out::Say(fact) => drop(facts.say(fact).await),
                    Out::Warn(warning) => tracing::warn!(source = S::NAME, "{warning}"),
                    Out::Ask(question) => {
                        if let Some(input) = connection.ask(question).await? {
                            self.registry.handle(input, out);
                        }
                    }
                }
            }
            health.good();
            let input = connection.next().await?;
            self.registry.handle(input, out);
        }
    }
}

impl<S: RegistryServer> Backend for Registrar<S> {
    const NAME: &'static str = S::NAME;

    async fn attempt(&mut self, facts: &Facts, health: &Health) -> Trouble {
        let mut out = Outbox::new();
        let Err(trouble) = self.work(&mut out, facts, health).await;
        self.server.ended(&trouble);
        // The next connection repeats the requests, but `Registry` considers the facts already
        // reported.
        for order in out.drain() {
            if let Out::Say(fact) = order {
                facts.say(fact).await;
            }
        }
        trouble
    }

    async fn goodbye(&mut self) {
        if let Some(lease) = self.registry.lease() {
            self.server.give_back(lease).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::time::Duration;

    use peer_ring_core::id::NodeName;
    use peer_ring_core::membership::Fact;
    use peer_ring_discovery_core::registry::Entry;

    use super::*;

    /// A registry that has one entry and rejects writes with this error.
    #[derive(Clone)]
    struct Full(Trouble);

    impl RegistryServer for Full {
        const NAME: &'static str = "full";
        type Connection = Self;

        async fn connect(&mut self) -> Result<Self, Trouble> {
            Ok(self.clone())
        }

        fn ended(&mut self, _: &Trouble) {}

        async fn give_back(&mut self, _: i64) {}
    }

    impl RegistryConnection for Full {
        async fn ask(&mut self, question: RegistryRequest) -> Result<Option<In>, Trouble> {
            match question {
                RegistryRequest::Watch => Ok(None),
                RegistryRequest::List => {
                    let n2 = Sighting::new(NodeName::new("n2").unwrap(), "h:2");
                    let entry = Entry { value: Ok(announcement::write(&n2)), lease: 1 };
                    let entries = BTreeMap::from([("n2".to_owned(), entry)]);
                    Ok(Some(In::Listed { revision: 1, entries }))
                }
                RegistryRequest::Grant
                | RegistryRequest::KeepAlive { .. }
                | RegistryRequest::Announce { .. } => Err(self.0.clone()),
            }
        }

        async fn next(&mut self) -> Result<In, Trouble> {
            std::future::pending().await
        }
    }

    #[tokio::test(start_paused = true)]
    async fn who_cannot_announce_itself_finds_the_others_all_the_same() {
        let (facts, mut said) = Facts::channel();
        let own = Sighting::new(NodeName::new("n1").unwrap(), "h:1");
        let full = Full(Trouble::Outage("no space".into()));
        tokio::spawn(async move { keep_in(full, own, &Backoff::default(), facts).await });
        assert!(matches!(said.recv().await, Some(Fact::Seen(node)) if node.address == "h:2"));
        assert_eq!(said.recv().await, Some(Fact::Settled));
    }

    #[tokio::test(start_paused = true)]
    async fn a_registry_that_lets_nothing_be_written_ends_the_source_though_it_can_be_read() {
        let (facts, _said) = Facts::channel();
        let own = Sighting::new(NodeName::new("n1").unwrap(), "h:1");
        let (locked, backoff) = (Full(Trouble::Refused("no right".into())), Backoff::default());
        let kept = keep_in(locked, own, &backoff, facts);
        let ended = tokio::time::timeout(Duration::from_secs(600), kept).await;
        assert!(matches!(ended, Ok(Err(error)) if error.reason == "no right"));
    }
}
