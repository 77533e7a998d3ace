//! The command-line options of a swarm: clusters, clients and faults.

use clap::{Args, ValueEnum};
use peer_ring_sim::store::{Mix, Profile, Promise, Store, Topology};
use peer_ring_sim::world::source::{Source, UnknownSource};
use peer_ring_sim::{Kind, Swarm};

use crate::exit::{CommandFailure, Exit, OrExit};

/// The maximum number of nodes in a cluster.
const NODES_MAX: u8 = 100;

/// An app that has a workload and checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum SimulatedApp {
    /// The key-value store.
    Kv,
    /// The rate limiter.
    Limiter,
    /// Topics and watches.
    Pubsub,
    /// Queues.
    Queue,
    /// Consumers that block until a queue has a message.
    Blocking,
    /// The store through its Redis commands, with queues and limits, all at once.
    All,
}

/// Which clusters, clients and faults a seed draws from.
#[derive(Clone, Debug, Args)]
pub(super) struct SeedArgs {
    /// The app to simulate. `--topology` and `--workload` are for the store.
    #[arg(long, value_name = "NAME", default_value = "kv")]
    app: SimulatedApp,
    /// Faults to inject: `all`, `none`, a list such as `crash,drop`, or exclusions such as
    /// `-crash,-drop`.
    #[arg(
        long,
        value_name = "LIST",
        default_value = "all",
        value_parser = faults,
        allow_hyphen_values = true
    )]
    faults: Swarm,
    /// Discovery sources to pick from at random: `all`, or a list of `static`, `dns`, `swim`,
    /// `etcd`, `zookeeper` and `kubernetes`.
    #[arg(long, value_name = "LIST", default_value = "all", value_parser = sources)]
    discovery: SourceList,
    /// Cluster topology: `default`, `linearizable`, `weak`, or sizes such as
    /// `nodes=5,founders=3,n=3,r=2,w=2`. Nodes that are not founders may join later. `weak` claims
    /// guarantees that it cannot meet, so runs are expected to fail.
    #[arg(long, value_name = "SIZES", default_value = "default", value_parser = topology)]
    topology: Profile,
    /// Client workload: `drawn`, `hot-key`, `wide`, `reads`, `writes`, `deletes`, `expiring` or
    /// `big`.
    #[arg(long, value_name = "MIX", default_value = "drawn", value_parser = mix)]
    workload: Mix,
}

impl SeedArgs {
    /// The app.
    pub(super) fn app(&self) -> Result<SimulatedApp, CommandFailure> {
        if self.app != SimulatedApp::Kv
            && (self.topology, self.workload) != (Profile::Default, Store::default().mix)
        {
            return Err(anyhow::anyhow!("--topology and --workload are only for --app kv"))
                .or_exit(Exit::Usage);
        }
        Ok(self.app)
    }

    /// The store with the selected options.
    pub(super) fn store(&self) -> Store {
        Store { profile: self.topology, mix: self.workload }
    }

    /// The selected faults and discovery sources.
    pub(super) fn swarm(&self) -> Swarm {
        self.faults.clone().by(self.discovery.0.iter().copied())
    }
}

/// A non-empty list of discovery sources.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SourceList(Vec<Source>);

/// The sources of a list such as `dns,swim`, or `all`.
fn sources(list: &str) -> Result<SourceList, String> {
    if list == "all" {
        return Ok(SourceList(Source::ALL.to_vec()));
    }
    let source = |name: &str| {
        let names = Source::ALL.map(Source::name).join(", ");
        name.trim()
            .parse()
            .map_err(|error: UnknownSource| format!("'{name}': {error}: all, or some of {names}"))
    };
    list.split(',').map(source).collect::<Result<_, String>>().map(SourceList)
}

/// Parses `all`, `none` or a list of faults such as `crash,drop`. A minus sign excludes a fault.
pub(super) fn faults(list: &str) -> Result<Swarm, String> {
    let kind = |name: &str| {
        let found = Kind::ALL.iter().copied().find(|kind| kind.as_str() == name);
        found.ok_or_else(|| {
            let names: Vec<_> = Kind::ALL.iter().map(|kind| kind.as_str()).collect();
            format!("'{name}' is not a fault: all, none, or some of {}", names.join(", "))
        })
    };
    match list {
        "all" => return Ok(Swarm::default()),
        "none" => return Ok(Swarm::none()),
        _ => {}
    }
    let words: Vec<_> = list.split(',').map(str::trim).collect();
    let is_without = words.iter().all(|word| word.starts_with('-'));
    if !is_without {
        return Ok(Swarm::only(words.into_iter().map(kind).collect::<Result<Vec<_>, _>>()?));
    }
    words.iter().try_fold(Swarm::default(), |swarm, word| Ok(swarm.without(kind(&word[1..])?)))
}

/// Parses a topology name, or sizes such as `nodes=5,n=3,r=2,w=2`.
pub(super) fn topology(text: &str) -> Result<Profile, String> {
    match text {
        "default" => return Ok(Profile::Default),
        "linearizable" => return Ok(Profile::Linearizable),
        "weak" => return Ok(Profile::Weak),
        _ => {}
    }
    let mut topology = Topology::majority_of_three(3);
    let mut founders = None;
    for word in text.split(',').map(str::trim) {
        let (name, value) = word.split_once('=').unwrap_or((word, ""));
        let number = || {
            let number = value.parse().ok().filter(|number| *number > 0);
            number.ok_or_else(|| format!("'{word}': {name} must be a number of at least 1"))
        };
        match name {
            "nodes" => topology.nodes = number()?,
            "founders" => founders = Some(number()?),
            "replicas" => topology.replicas = number()?,
            "n" => topology.n = number()?,
            "r" => topology.r = number()?,
            "w" => topology.w = number()?,
            "shards" => topology.shards = number()?,
            "linearizable" if value.is_empty() => topology.promise = Promise::Linearizable,
            _ => {
                return Err(format!(
                    "'{word}' is not default, linearizable, weak, or a size such as nodes=5, \
                     founders=3, replicas=5, n=3, r=2, w=2, shards=1"
                ));
            }
        }
    }
    topology.replicas = topology.replicas.max(topology.n);
    topology.founders = founders.unwrap_or(topology.nodes);
    let Topology { nodes, founders, replicas, n, r, w, shards, .. } = topology;
    if founders > nodes {
        return Err(format!("{founders} of {nodes} nodes cannot found a cluster"));
    }
    if nodes > NODES_MAX || replicas > nodes.min(16) || r > n || w > n || shards > 16 {
        return Err(format!(
            "at most {NODES_MAX} nodes and 16 shards, as many replicas as nodes and at most 16, n at \
             most that, r and w at most n"
        ));
    }
    Ok(Profile::Only(topology))
}

/// Parses the name of a workload mix.
pub(super) fn mix(name: &str) -> Result<Mix, String> {
    let found = Mix::ALL.into_iter().find(|mix| mix.as_str() == name);
    found.ok_or_else(|| {
        let names: Vec<_> = Mix::ALL.iter().map(|mix| mix.as_str()).collect();
        format!("'{name}' is not one of {}", names.join(", "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sources_are_chosen_by_name() {
        assert_eq!(sources("all"), Ok(SourceList(Source::ALL.to_vec())));
        assert_eq!(sources("swim, dns"), Ok(SourceList(vec![Source::Swim, Source::Dns])));
        assert!(sources("swim,bees").unwrap_err().contains("'bees': no source"));
    }

    #[test]
    fn faults_are_chosen_by_name_or_left_out_by_name() {
        assert_eq!(faults("all"), Ok(Swarm::default()));
        assert_eq!(faults("crash, drop"), Ok(Swarm::only([Kind::Drop, Kind::Crash])));
        assert_eq!(faults("-crash"), Ok(Swarm::default().without(Kind::Crash)));
        assert!(faults("crash,flood").unwrap_err().contains("'flood' is not a fault"));
        assert!(faults("").is_err());
    }

    #[test]
    fn topologies_are_named_or_sized() {
        assert_eq!(topology("weak"), Ok(Profile::Weak));
        let five = Topology { nodes: 5, ..Topology::majority_of_three(5) };
        assert_eq!(topology("nodes=5,n=3,r=2,w=2"), Ok(Profile::Only(five)));
        let growing = Topology { founders: 2, ..five };
        assert_eq!(topology("nodes=5,founders=2"), Ok(Profile::Only(growing)));
        for wrong in
            ["nodes=0", "nodes=3,founders=4", "nodes=two", "n=4", "r=3,n=2", "big", "nodes=101"]
        {
            assert!(topology(wrong).is_err(), "{wrong}");
        }
    }
}
