//! A shopping cart that takes writes on both sides of a network partition, and loses none.
//!
//! Run it with `cargo run -p peer-ring-examples --bin cart`. Concurrent writes become siblings. The app
//! merges them with a function of its own whenever it reads a cart.

use std::collections::BTreeMap;
use std::time::Duration;

use peer_ring::core::app::{decode, encode};
use peer_ring::{Answers, App, Key, Plan, Records, Siblings};
use peer_ring_sim::Simulation;
use serde::{Deserialize, Serialize};

#[derive(Clone)]
struct Carts;

/// How many of each article.
type Cart = BTreeMap<String, u32>;

#[derive(Clone, Serialize, Deserialize)]
enum Command {
    /// Asks for at least so many of an article.
    Want {
        cart: String,
        article: String,
        count: u32,
    },
    Show {
        cart: String,
    },
}

/// The app's merge function: of each article, the most that anybody wanted.
fn merge(siblings: &Siblings) -> Cart {
    let mut merged = Cart::new();
    for sibling in &siblings.values {
        for (article, count) in decode::<Cart>(&sibling.value).expect("only carts are written") {
            want(&mut merged, article, count);
        }
    }
    merged
}

fn want(cart: &mut Cart, article: String, count: u32) {
    let wanted = cart.entry(article).or_default();
    *wanted = count.max(*wanted);
}

impl App for Carts {
    const NAME: &'static str = "carts";
    type Command = Command;
    type Reply = Cart;

    fn key(command: &Command) -> Key {
        let (Command::Want { cart, .. } | Command::Show { cart }) = command;
        Key::from(cart)
    }

    fn plan(&self, command: &Command) -> Plan {
        match command {
            Command::Want { .. } => Plan::led(3, 1),
            Command::Show { .. } => Plan::read(3, 3).reconciled_by_app(),
        }
    }

    fn handle(&mut self, records: &mut Records<'_>, command: Command) -> Cart {
        match command {
            Command::Show { cart } => merge(&records.siblings(cart)),
            Command::Want { cart: name, article, count } => {
                let siblings = records.siblings(&name);
                let mut cart = merge(&siblings);
                want(&mut cart, article, count);
                let written = records.put_sibling(name, &siblings.context, &encode(&cart));
                written.expect("the context is this owner's own, and replaces all that it holds");
                cart
            }
        }
    }

    fn reconcile(&self, _: &Command, Answers { mut freshest, others }: Answers<Cart>) -> Cart {
        others
            .into_iter()
            .flatten()
            .for_each(|(article, count)| want(&mut freshest, article, count));
        freshest
    }
}

fn shop(article: &str, count: u32) -> Command {
    Command::Want { cart: "ada".into(), article: article.into(), count }
}

/// Shops at three nodes that cannot reach each other. Returns the cart when they can again.
fn shop_apart() -> anyhow::Result<Cart> {
    let mut sim = Simulation::new(1).nodes(3).app(Carts).start();
    sim.ask("n1", shop("tea", 1))?;
    sim.partition(&["n1"], &["n2", "n3"]);
    sim.partition(&["n2"], &["n3"]);
    for (node, article, count) in [("n1", "milk", 1), ("n2", "tea", 3), ("n3", "jam", 2)] {
        println!("{node}, cut off: {:?}", sim.ask(node, shop(article, count))?);
    }
    sim.heal();
    sim.run_for(Duration::from_secs(5));
    Ok(sim.ask("n1", Command::Show { cart: "ada".into() })?)
}

fn main() -> anyhow::Result<()> {
    println!("together again: {:?}", shop_apart()?);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_side_of_a_partition_loses_an_article() {
        let wanted =
            [("jam", 2), ("milk", 1), ("tea", 3)].map(|(it, count)| (it.to_owned(), count));
        assert_eq!(shop_apart().expect("an owner takes each write"), wanted.into());
    }
}
