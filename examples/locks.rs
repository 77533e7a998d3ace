//! Leases with fencing tokens, and a leader election on top of them.
//!
//! Run it with `cargo run -p peer-ring-examples --bin locks`. Three nodes campaign. The leader is stopped
//! twice, and each successor has a higher token.
//!
//! A holder may hang, and go on after its lease has ended. So it sends its token along with every write
//! to the resource that the lease protects, and the resource refuses tokens below the highest it has seen.

use std::time::Duration;

use futures::future::try_join_all;
use peer_ring::{App, Config, Handle, Key, Node, NodeName, Plan, Records, Sighting};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

const LEASE: Duration = Duration::from_millis(900);

#[derive(Clone)]
struct Locks;

#[derive(Clone, Serialize, Deserialize)]
struct Command {
    lock: String,
    who: String,
    /// Takes the lock, or renews it, for so long. `None` releases it.
    lease: Option<Duration>,
}

impl App for Locks {
    const NAME: &'static str = "locks";
    type Command = Command;
    /// The token, if the sender holds the lock now.
    type Reply = Option<u64>;

    fn key(command: &Command) -> Key {
        Key::from(&command.lock)
    }

    fn plan(&self, _: &Command) -> Plan {
        Plan::change(3)
    }

    fn handle(&mut self, records: &mut Records<'_>, command: Command) -> Option<u64> {
        // The holder's record expires. The token's stays, so that tokens only grow.
        let [holder, token] = ["holder", "token"].map(|part| format!("{part}/{}", command.lock));
        let held_by = records.get_as::<String>(&holder);
        if held_by.as_ref().is_some_and(|other| *other != command.who) {
            return None;
        }
        let Some(lease) = command.lease else {
            records.delete(holder);
            return None;
        };
        let number = records.get_as::<u64>(&token).unwrap_or(0) + u64::from(held_by.is_none());
        records.put_as(token, &number);
        records.put_as_until(holder, &command.who, Some(records.wall().after(lease)));
        Some(number)
    }
}

/// Campaigns for ever. Calls `lead` with the token each time that this node wins or renews the lease.
async fn campaign(locks: Handle<Locks>, lead: impl Fn(u64)) {
    let who = locks.id().to_string();
    let claim = Command { lock: "leader".into(), who, lease: Some(LEASE) };
    loop {
        if let Ok(Some(token)) = locks.ask(claim.clone()).await {
            lead(token);
        }
        tokio::time::sleep(LEASE / 3).await;
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let members = [("n1", "127.0.0.1:7711"), ("n2", "127.0.0.1:7712"), ("n3", "127.0.0.1:7713")];
    let mut starting = Vec::new();
    for (name, address) in members {
        let mut config = Config::new(name)?;
        config.listen = address.parse()?;
        for (name, address) in members {
            config.members.push(Sighting::new(NodeName::new(name)?, address));
        }
        starting.push(Node::builder().config(config).app(Locks).start());
    }
    let (nodes, (leads, mut led)) = (try_join_all(starting).await?, mpsc::unbounded_channel());
    let start = |(at, node): (usize, &Node<Locks>)| {
        let leads = leads.clone();
        tokio::spawn(campaign(node.handle(), move |token| _ = leads.send((at, token))))
    };
    let campaigns: Vec<_> = nodes.iter().enumerate().map(start).collect();
    let mut highest = 0;
    while highest < 3
        && let Some((at, token)) = led.recv().await
    {
        if token > highest {
            highest = token;
            println!("{} leads with token {token}", members[at].0);
            campaigns[at].abort();
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use peer_ring_sim::{Seen, Simulation};

    use super::*;

    fn command(who: u64, lease: Option<Duration>) -> Command {
        Command { lock: "door".into(), who: who.to_string(), lease }
    }

    fn tokens_only_grow_and_have_one_holder(seen: &Seen<Locks>) -> Result<(), String> {
        let granted = || seen.done().filter_map(|(entry, token)| Some((entry, (*token)?)));
        for (one, token) in granted() {
            for (other, others) in granted() {
                let is_shared = token == others && one.call.who != other.call.who;
                if is_shared || one.returned() < Some(other.invoked) && others < token {
                    return Err(format!(
                        "call #{} has {token}, call #{} {others}",
                        one.id, other.id
                    ));
                }
            }
        }
        Ok(())
    }

    #[test]
    fn tokens_only_grow_whatever_goes_wrong() {
        Simulation::new(1)
            .nodes(3)
            .spares(1)
            .app(Locks)
            .workload(|draw| command(draw.below(3), (draw.below(4) > 0).then_some(LEASE / 4)))
            .check(tokens_only_grow_and_have_one_holder)
            .seeds(30)
            .run();
    }

    #[test]
    fn one_slow_clock_delays_no_successor() {
        for slow in ["n1", "n2", "n3"] {
            let mut sim = Simulation::new(1).app(Locks).start();
            sim.jump_clock(slow, -900);
            assert_eq!(sim.ask("n1", command(1, Some(LEASE))), Ok(Some(1)));
            sim.run_for(LEASE * 11 / 10);
            let token = sim.ask_within("n1", command(2, Some(LEASE)), LEASE / 10);
            assert_eq!(token, Ok(Some(2)), "{slow}");
        }
    }

    #[test]
    fn one_fast_clock_ends_no_lease() {
        for fast in ["n1", "n2", "n3"] {
            let mut sim = Simulation::new(1).app(Locks).start();
            let minute = Some(Duration::from_secs(60));
            assert_eq!(sim.ask(fast, command(1, minute)), Ok(Some(1)));
            sim.jump_clock(fast, 3_600_000);
            assert_eq!(sim.ask(fast, command(2, minute)), Ok(None));
            sim.run_for(Duration::from_secs(61));
            assert_eq!(sim.ask(fast, command(2, minute)), Ok(Some(2)));
        }
    }
}
