//! A list of addresses without names: the node at each is asked for its name.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use peer_ring_core::membership::Sighting;
use peer_ring_discovery_core::said::ReportedNodes;
use tokio::net::lookup_host;
use tokio::time::sleep;

use crate::{Facts, NoName, Source, SourceError};

/// The first and the longest pause between two rounds of questions.
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// Reports the nodes at some `host:port` addresses. One member is enough to find a cluster.
///
/// A host stands for all the addresses that the system resolves it to, such as the pods of a headless
/// service. It is resolved again every five seconds. A node is lost when its address is no longer among
/// them. It stays while its host cannot be resolved, or while it does not answer.
#[derive(Clone, Debug)]
pub struct Addresses(Vec<String>);

impl Addresses {
    /// A source with these addresses.
    pub fn new(addresses: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self(addresses.into_iter().map(Into::into).collect())
    }

    async fn report(self, facts: &Facts) {
        let (mut said, mut pause) = (ReportedNodes::default(), PAUSE_MIN);
        let mut found = vec![Vec::new(); self.0.len()];
        let mut problems = Vec::new();
        loop {
            let rounds = self.0.iter().zip(&mut found).map(|(at, found)| look_up(facts, at, found));
            let now: Vec<_> = join_all(rounds).await.into_iter().filter_map(Result::err).collect();
            for problem in now.iter().filter(|it| !problems.contains(*it)) {
                tracing::warn!("{problem}");
            }
            problems = now;
            // Of two addresses of one node, the first counts.
            let nodes = found.iter().flatten().rev().map(|node| (node.name.clone(), node));
            for fact in said.all(nodes.collect::<BTreeMap<_, _>>()) {
                facts.say(fact).await;
            }
            sleep(pause).await;
            pause = PAUSE_MAX.min(pause * 2);
        }
    }
}

/// Updates the nodes `found` at `host`. Fails if none answers.
async fn look_up(facts: &Facts, host: &str, found: &mut Vec<Sighting>) -> Result<(), String> {
    let resolved =
        lookup_host(host).await.map_err(|why| format!("cannot resolve {host}: {why}"))?;
    let mut addresses: Vec<_> = resolved.collect();
    addresses.sort_unstable();
    let addresses: Vec<_> = addresses.iter().map(ToString::to_string).collect();
    let answers = join_all(addresses.iter().map(|address| facts.who_is_at(address))).await;
    let node = |(address, answer): (&String, &Result<_, _>)| match answer {
        Ok(name) => Some(Sighting::new(Clone::clone(name), address)),
        Err(NoName::NoAnswer { .. }) => found.iter().find(|it| it.address == *address).cloned(),
        Err(NoName::Foreign { .. }) => None,
    };
    *found = addresses.iter().zip(&answers).filter_map(node).collect();
    match answers.first() {
        Some(Err(why)) if answers.iter().all(Result::is_err) => Err(why.to_string()),
        Some(_) | None => Ok(()),
    }
}

impl Source for Addresses {
    fn run(self: Box<Self>, facts: Facts) -> BoxFuture<'static, Result<(), SourceError>> {
        async move {
            tokio::select! {
                biased;
                () = facts.closed() => Ok(()),
                () = self.report(&facts) => Ok(()),
            }
        }
        .boxed()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use peer_ring_core::id::NodeName;
    use peer_ring_core::membership::Fact;

    use super::*;
    use crate::WhoIs;

    /// Gives these answers, last first; an empty one is none.
    struct Answers(Mutex<Vec<&'static str>>);

    impl WhoIs for Answers {
        fn who_is_at<'a>(&'a self, at: &'a str) -> BoxFuture<'a, Result<NodeName, NoName>> {
            let name = NodeName::new(self.0.lock().unwrap().pop().unwrap_or_default());
            let silent = |_| NoName::NoAnswer { address: at.to_owned(), reason: String::new() };
            std::future::ready(name.map_err(silent)).boxed()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_is_seen_once_it_answers_and_lost_only_to_another() {
        let (facts, mut said) = Facts::channel();
        let facts = facts.asking(Answers(vec!["n2", "", "n1", "", "n1", ""].into()));
        tokio::spawn(Box::new(Addresses::new(["127.0.0.1:1", "no port"])).run(facts));
        let [n1, n2] = ["n1", "n2"].map(|name| NodeName::new(name).unwrap());
        let seen = |name: &NodeName| Fact::Seen(Sighting::new(name.clone(), "127.0.0.1:1"));
        for fact in [Fact::Settled, seen(&n1), seen(&n2), Fact::Lost(n1)] {
            assert_eq!(said.recv().await, Some(fact));
        }
    }
}
