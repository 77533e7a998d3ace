//! The README's app: wallets that pay each other, now or later.

use peer_ring_entities::prelude::*;

#[derive(Default, Serialize, Deserialize)]
struct Wallet {
    balance: u64,
}

#[entity("wallet")]
impl Wallet {
    pub fn deposit(&mut self, amount: u64) {
        self.balance += amount;
    }

    pub fn pay(&mut self, cx: &mut Cx<Self>, to: Id<Wallet>, amount: u64) -> Result<(), String> {
        self.balance = self.balance.checked_sub(amount).ok_or("too little")?;
        cx.tell(&to).deposit(amount); // arrives exactly once
        Ok(())
    }

    pub fn pay_tomorrow(&mut self, cx: &mut Cx<Self>, to: Id<Wallet>, amount: u64) {
        let tomorrow = cx.now().after(Duration::from_secs(86_400));
        cx.timer(to.as_str(), tomorrow).pay(to, amount); // outlives every process
    }

    pub fn balance(&self) -> u64 {
        self.balance
    }
}

fn main() -> ExitCode {
    Server::new().entities(Entities::new("bank").with::<Wallet>()).main()
}

#[test]
fn no_money_is_lost() {
    Simulation::new(1)
        .entities(Entities::new("bank").with::<Wallet>())
        .first([Wallet::at("0").deposit(100)])
        .workload(|draw| match draw.below(2) {
            0 => Wallet::at(draw.id(3)).pay(draw.id(3), draw.below(50)).into(),
            _ => Wallet::at(draw.id(3)).pay_tomorrow(draw.id(3), draw.below(50)).into(),
        })
        .at_rest(|all| all.sum(|it: &Wallet| it.balance) == 100)
        .run();
}
