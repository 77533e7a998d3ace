//! Auctions that close by themselves. The winner's wallet pays the seller's, and the world is told.
//! Its subscribers need the feature `pubsub` of `peer-ring-entities`.

use peer_ring_entities::prelude::*;

#[derive(Default, Serialize, Deserialize)]
struct Auction {
    seller: Id<Wallet>,
    closes: Wall,
    best: Option<(Id<Wallet>, u64)>,
}

#[entity("auction")]
impl Auction {
    pub fn open(&mut self, cx: &mut Cx<Self>, seller: Id<Wallet>, secs: u64) -> Result<(), String> {
        if !cx.is_new() {
            return Err("exists".into());
        }
        (self.seller, self.closes) = (seller, cx.now().after(Duration::from_secs(secs)));
        cx.timer("close", self.closes).close();
        Ok(())
    }

    pub fn bid(&mut self, cx: &mut Cx<Self>, who: Id<Wallet>, amount: u64) -> Result<(), String> {
        if cx.now() >= self.closes || self.best.as_ref().is_some_and(|it| it.1 >= amount) {
            return Err("closed, or too low".into());
        }
        self.best = Some((who, amount));
        cx.publish(format!("bids.{}", cx.id()), &amount);
        Ok(())
    }

    fn close(&mut self, cx: &mut Cx<Self>) {
        if let Some((who, amount)) = &self.best {
            cx.tell(who).pay(self.seller.clone(), *amount);
        }
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Wallet {
    balance: u64,
    deposited: u64,
}

#[entity("wallet")]
impl Wallet {
    pub fn deposit(&mut self, amount: u64) -> u64 {
        (self.balance, self.deposited) = (self.balance + amount, self.deposited + amount);
        self.balance
    }

    fn credit(&mut self, amount: u64) {
        self.balance += amount;
    }

    fn pay(&mut self, cx: &mut Cx<Self>, to: Id<Wallet>, amount: u64) {
        let paid = self.balance >= amount;
        if paid {
            self.balance -= amount;
            cx.tell(&to).credit(amount);
        }
        cx.effect(Sold { paid });
    }
}

#[derive(Effect, Serialize, Deserialize)]
struct Sold {
    paid: bool,
}

fn market() -> Entities {
    Entities::new("market").with::<Auction>().with::<Wallet>()
}

fn main() -> ExitCode {
    let tell_the_world = async |id: EffectId, sold: Sold| {
        println!("sale {id}: paid: {}", sold.paid);
        Ok(())
    };
    Server::new().store().pubsub().entities(market()).effect(tell_the_world).main()
}

#[test]
fn money_is_conserved() {
    Simulation::new(1)
        .entities(market())
        .workload(|draw| match draw.below(3) {
            0 => Wallet::at(draw.id(3)).deposit(100).into(),
            1 => Auction::at(draw.id(9)).open(draw.id(3), 2).into(),
            _ => Auction::at(draw.id(9)).bid(draw.id(3), draw.below(99)).into(),
        })
        .at_rest(|all| all.sum(|it: &Wallet| it.balance) == all.sum(|it: &Wallet| it.deposited))
        .seeds(20)
        .run();
}
