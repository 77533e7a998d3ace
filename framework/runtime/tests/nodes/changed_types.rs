//! An app whose types change between releases, in a cluster that runs both releases.

use std::time::Duration;

use futures::future::join;
use peer_ring::core::app::{decode, encode};
use peer_ring::{App, Config, Failure, Key, Node, NodeName, Plan, Records, Sighting};
use peer_ring_testkit::ports::free_address;
use serde::{Deserialize, Serialize};

/// The first release: seats are sold.
mod first {
    use super::*;

    #[derive(Clone)]
    pub struct Seats;

    #[derive(Serialize, Deserialize)]
    pub enum Order {
        Sell { seat: String, to: String },
    }

    #[derive(Serialize, Deserialize)]
    pub enum Seat {
        Sold { to: String },
    }

    impl App for Seats {
        const NAME: &'static str = "seats";
        type Command = Order;
        type Reply = String;

        fn key(Order::Sell { seat, .. }: &Order) -> Key {
            Key::from(seat)
        }

        fn plan(&self, _: &Order) -> Plan {
            Plan::primary(3, 2)
        }

        fn handle(&mut self, records: &mut Records<'_>, Order::Sell { seat, to }: Order) -> String {
            if let Some(Seat::Sold { to }) = records.get_as(&seat) {
                return to;
            }
            records.put_as(&seat, &Seat::Sold { to: to.clone() });
            to
        }
    }
}

/// The next release: seats can also be returned, and have a price. New variants come last.
mod next {
    use super::*;

    #[derive(Clone)]
    pub struct Seats;

    #[derive(Serialize, Deserialize)]
    pub enum Order {
        Sell { seat: String, to: String },
        GiveBack { seat: String },
    }

    #[derive(Serialize, Deserialize)]
    pub enum Seat {
        Sold { to: String },
        GivenBack { fee: u64 },
    }

    impl App for Seats {
        const NAME: &'static str = "seats";
        type Command = Order;
        type Reply = String;

        fn key(order: &Order) -> Key {
            match order {
                Order::Sell { seat, .. } | Order::GiveBack { seat } => Key::from(seat),
            }
        }

        fn plan(&self, _: &Order) -> Plan {
            Plan::primary(3, 2)
        }

        fn handle(&mut self, records: &mut Records<'_>, order: Order) -> String {
            match order {
                Order::Sell { seat, to } => {
                    if let Some(Seat::Sold { to }) = records.get_as(&seat) {
                        return to;
                    }
                    records.put_as(&seat, &Seat::Sold { to: to.clone() });
                    to
                }
                Order::GiveBack { seat } => {
                    records.put_as(&seat, &Seat::GivenBack { fee: 5 });
                    String::new()
                }
            }
        }
    }
}

/// What was a struct becomes an enum, under keys of its own: one release reads both, the next one also
/// writes the new type.
mod fares {
    use super::*;

    #[derive(Clone)]
    pub struct Fares {
        pub writes_enum: bool,
    }

    #[derive(Serialize, Deserialize)]
    pub enum Order {
        Set { town: String, euros: u64 },
        Get { town: String },
    }

    #[derive(Serialize, Deserialize)]
    pub struct OldFare {
        pub zone: u64,
        pub euros: u64,
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    pub enum Fare {
        Single { euros: u64 },
        Return { euros: u64 },
    }

    impl App for Fares {
        const NAME: &'static str = "fares";
        type Command = Order;
        type Reply = Option<Fare>;

        fn key(order: &Order) -> Key {
            match order {
                Order::Set { town, .. } | Order::Get { town } => Key::from(town),
            }
        }

        fn plan(&self, _: &Order) -> Plan {
            Plan::primary(3, 2)
        }

        fn handle(&mut self, records: &mut Records<'_>, order: Order) -> Option<Fare> {
            match order {
                Order::Set { town, euros } if self.writes_enum => {
                    records.put_as(format!("fare/{town}"), &Fare::Single { euros });
                    records.delete(town);
                    None
                }
                Order::Set { town, euros } => {
                    records.put_as(&town, &OldFare { zone: 1, euros });
                    records.delete(format!("fare/{town}"));
                    None
                }
                Order::Get { town } => records.get_as(format!("fare/{town}")).or_else(|| {
                    let OldFare { euros, .. } = records.get_as(town)?;
                    Some(Fare::Single { euros })
                }),
            }
        }
    }
}

fn configs() -> [Config; 2] {
    let addresses = [free_address(), free_address()];
    let names = ["n1", "n2"];
    let sighting =
        |at: usize| Sighting::new(NodeName::new(names[at]).unwrap(), addresses[at].to_string());
    [0, 1].map(|at| {
        let mut config = Config::new(names[at]).unwrap();
        config.listen = addresses[at];
        config.members = vec![sighting(0), sighting(1)];
        config
    })
}

async fn ready<A: App + Sync>(node: &Node<A>) {
    tokio::time::timeout(Duration::from_secs(10), node.ready()).await.unwrap();
}

#[actix_rt::test]
async fn nodes_of_two_releases_of_an_app_sell_no_seat_twice() {
    let [one, other] = configs();
    let old = Node::builder().config(one).app(first::Seats).start();
    let new = Node::builder().config(other).app(next::Seats).start();
    let (old, new) = join(old, new).await;
    let (old, new) = (old.unwrap(), new.unwrap());
    join(ready(&old), ready(&new)).await;
    let mut refused = 0;
    for at in 0..40 {
        let (seat, to) = (format!("seat-{at}"), "Ada".to_owned());
        let sold = old.ask(first::Order::Sell { seat: seat.clone(), to: to.clone() }).await;
        assert_eq!(sold, Ok(to));
        let (seat, to) = (format!("seat-{at}"), "Bob".to_owned());
        let again = next::Order::Sell { seat: seat.clone(), to: to.clone() };
        assert_eq!(new.ask(again).await.unwrap(), "Ada", "whoever runs it reads what is there");
        // A node on the old release rejects the unknown command.
        match new.ask(next::Order::GiveBack { seat: seat.clone() }).await {
            Ok(_) => {
                // The old release treats a returned seat as neither free nor sold.
                let sold = old.ask(first::Order::Sell { seat, to: to.clone() }).await;
                assert!(sold == Ok(to) || sold == Err(Failure::UnreadableRecord), "{sold:?}");
            }
            Err(failure) => {
                assert_eq!(failure, Failure::BadCommand);
                refused += 1;
            }
        }
    }
    assert!((1..40).contains(&refused), "{refused} of 40");
}

#[test]
fn bytes_do_not_say_of_which_type_they_are() {
    let old = encode(&fares::OldFare { zone: 1, euros: 5 });
    assert_eq!(decode(&old), Ok(fares::Fare::Return { euros: 5 }));
}

#[actix_rt::test]
async fn a_struct_that_became_an_enum_under_another_key_is_read_as_what_it_is() {
    let [one, other] = configs();
    let old = Node::builder().config(one).app(fares::Fares { writes_enum: false }).start();
    let new = Node::builder().config(other).app(fares::Fares { writes_enum: true }).start();
    let (old, new) = join(old, new).await;
    let nodes = [old.unwrap(), new.unwrap()];
    join(ready(&nodes[0]), ready(&nodes[1])).await;
    for euros in 0..40 {
        // Each town is written twice, by whichever release runs on its primary.
        let town = format!("town-{}", euros % 20);
        let set = fares::Order::Set { town: town.clone(), euros };
        nodes[euros as usize % 2].ask(set).await.unwrap();
        for node in &nodes {
            let fare = node.ask(fares::Order::Get { town: town.clone() }).await;
            assert_eq!(fare, Ok(Some(fares::Fare::Single { euros })));
        }
    }
}
