//! Tests the client features for app authors: setup commands, reactions to replies, and requests
//! during an upgrade.

use std::collections::BTreeSet;
use std::marker::PhantomData;

use peer_ring_core::app::{App, Plan, Records};
use peer_ring_core::key::Key;
use peer_ring_sim::simulation::{Campaign, UserApp};
use peer_ring_sim::{Seen, Simulation};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// A seat is first held, then confirmed by its holder.
#[derive(Clone, Default)]
struct Booking {
    /// A bug: the confirming client is not checked.
    confirms_anybody: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Order {
    Open { seats: u64 },
    Hold { seat: u64, who: u64 },
    Confirm { seat: u64, who: u64 },
}

/// Whether the order succeeded.
type Done = bool;

impl App for Booking {
    const NAME: &'static str = "booking";
    type Command = Order;
    type Reply = Done;

    fn key(_: &Order) -> Key {
        Key::new(b"hall")
    }

    fn plan(&self, _: &Order) -> Plan {
        Plan::primary(3, 2)
    }

    fn handle(&mut self, records: &mut Records<'_>, order: Order) -> Done {
        match order {
            Order::Open { seats } => {
                records.put_as("seats", &seats);
                true
            }
            Order::Hold { seat, who } => {
                let seats = records.get_as::<u64>("seats").unwrap_or(0);
                let is_sold = records.get_as::<u64>(format!("sold {seat}")).is_some();
                if seat < seats && !is_sold {
                    records.put_as(format!("held {seat}"), &who);
                }
                seat < seats && !is_sold
            }
            Order::Confirm { seat, who } => {
                let holds = records.get_as(format!("held {seat}")) == Some(who);
                let is_sold =
                    records.get_as::<u64>(format!("sold {seat}")).is_some_and(|to| to != who);
                let is_fine = self.confirms_anybody || holds && !is_sold;
                if is_fine {
                    records.put_as(format!("sold {seat}"), &who);
                }
                is_fine
            }
        }
    }
}

fn no_seat_is_sold_to_two(seen: &Seen<Booking>) -> Result<(), String> {
    let sold = seen.done().filter(|(_, done)| **done).filter_map(|(entry, _)| match *entry.call {
        Order::Confirm { seat, who } => Some((seat, who)),
        Order::Open { .. } | Order::Hold { .. } => None,
    });
    let sold: BTreeSet<_> = sold.collect();
    match sold.iter().zip(sold.iter().skip(1)).find(|(one, other)| one.0 == other.0) {
        Some((one, other)) => Err(format!("{one:?} and {other:?} have one seat")),
        None => Ok(()),
    }
}

fn booking(app: Booking) -> Campaign<UserApp<Booking>> {
    let simulation = Simulation::new(1).app(app).first([Order::Open { seats: 3 }]).seeds(20);
    let simulation =
        simulation.workload(|draw| Order::Hold { seat: draw.below(3), who: draw.below(9) });
    let simulation = simulation.then(|order, done| match *order {
        Order::Hold { seat, who } if *done => Some(Order::Confirm { seat, who }),
        Order::Open { .. } | Order::Hold { .. } | Order::Confirm { .. } => None,
    });
    simulation.check(no_seat_is_sold_to_two)
}

#[test]
fn a_client_confirms_what_it_was_given() {
    let report = booking(Booking::default()).run();
    assert!(report.totals.operations.done > 1_000, "{:?}", report.totals.operations);
    let found =
        booking(Booking { confirms_anybody: true }).find().expect("two are told that they have it");
    assert!(found.to_string().contains("no_seat_is_sold_to_two"), "{found}");
}

/// A town's price: a number in the first version, and a `Kept` in later versions.
#[derive(Clone)]
struct Prices<Kept>(PhantomData<fn() -> Kept>);

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Price {
    Set { town: u64, euros: u64 },
    Get { town: u64 },
}

/// A storage type for a price.
trait Keeps: Clone + Serialize + DeserializeOwned + 'static {
    fn new(euros: u64) -> Self;
    fn euros(&self) -> u64;
}

/// The first version, and a compatible one that only adds at the end.
#[derive(Clone, Serialize, Deserialize)]
enum First {
    Euros(u64),
}

#[derive(Clone, Serialize, Deserialize)]
enum Compatible {
    Euros(u64),
    #[allow(dead_code, reason = "the next version writes it")]
    Free,
}

/// A version that cannot read the first version's records.
#[derive(Clone, Serialize, Deserialize)]
struct Changed {
    euros: u64,
    note: String,
}

impl Keeps for First {
    fn new(euros: u64) -> Self {
        Self::Euros(euros)
    }

    fn euros(&self) -> u64 {
        let Self::Euros(euros) = self;
        *euros
    }
}

impl Keeps for Compatible {
    fn new(euros: u64) -> Self {
        Self::Euros(euros)
    }

    fn euros(&self) -> u64 {
        match self {
            Self::Euros(euros) => *euros,
            Self::Free => 0,
        }
    }
}

impl Keeps for Changed {
    fn new(euros: u64) -> Self {
        Self { euros, note: String::new() }
    }

    fn euros(&self) -> u64 {
        self.euros
    }
}

impl<Kept: Keeps> App for Prices<Kept> {
    const NAME: &'static str = "prices";
    type Command = Price;
    type Reply = Option<u64>;

    fn key(price: &Price) -> Key {
        let (Price::Set { town, .. } | Price::Get { town }) = price;
        Key::new(&town.to_le_bytes())
    }

    fn plan(&self, price: &Price) -> Plan {
        match price {
            Price::Set { .. } => Plan::write(3, 2),
            Price::Get { .. } => Plan::read(3, 2),
        }
    }

    fn handle(&mut self, records: &mut Records<'_>, price: Price) -> Option<u64> {
        match price {
            Price::Set { town, euros } => records.put_as(town.to_string(), &Kept::new(euros)),
            Price::Get { town } => {
                return records.get_as::<Kept>(town.to_string()).map(|kept| kept.euros());
            }
        }
        None
    }
}

/// Prices whose nodes are upgraded from the first version.
fn upgraded<Kept: Keeps>() -> Campaign<UserApp<Prices<Kept>>> {
    let simulation = Simulation::new(1).app(Prices::<Kept>(PhantomData)).seeds(60);
    let simulation = simulation.former(Prices::<First>(PhantomData), Price::clone);
    simulation.workload(|draw| match draw.below(2) {
        0 => Price::Set { town: draw.below(3), euros: 1 + draw.below(100) },
        _ => Price::Get { town: draw.below(3) },
    })
}

#[test]
fn an_upgrade_that_keeps_its_records_differently_is_found() {
    upgraded::<Compatible>().run();
    // Either failure may come first: owners with different bytes, or an unreadable record.
    let found = upgraded::<Changed>().find();
    assert!(found.is_some(), "each version writes prices in its own way");
}

/// A counter whose release `STEP` adds that much.
#[derive(Clone)]
struct Stepping<const STEP: u64>;

impl<const STEP: u64> App for Stepping<STEP> {
    const NAME: &'static str = "stepping";
    type Command = u64;
    type Reply = u64;

    fn key(counter: &u64) -> Key {
        Key::new(&counter.to_le_bytes())
    }

    fn plan(&self, _: &u64) -> Plan {
        Plan::change(3)
    }

    fn handle(&mut self, records: &mut Records<'_>, counter: u64) -> u64 {
        let total = records.get_as::<u64>(counter.to_string()).unwrap_or(0) + STEP;
        records.put_as(counter.to_string(), &total);
        total
    }
}

#[test]
fn an_app_with_changes_is_upgraded_and_both_releases_run() {
    fn all_are_even(seen: &Seen<Stepping<2>>) -> Result<(), String> {
        let odd = seen.done().find(|(_, total)| *total % 2 == 1);
        odd.map_or(Ok(()), |(_, total)| Err(format!("{total} is odd")))
    }
    let campaign = || {
        let simulation = Simulation::new(1).app(Stepping::<2>).seeds(30);
        simulation.workload(|draw| draw.below(3)).check(all_are_even)
    };
    campaign().former(Stepping::<4>, |it| *it).run();
    assert!(campaign().former(Stepping::<1>, |it| *it).find().is_some());
}
