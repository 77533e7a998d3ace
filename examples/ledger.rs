//! Accounts with transfers, payments at a later time, and withdrawals that an outside bank confirms.
//!
//! The outside bank is the file that `LEDGER_PAYOUTS` names. It may get a line twice, with the same id.

use peer_ring_entities::prelude::*;
use tokio::io::AsyncWriteExt;

#[derive(Clone, Default, Serialize, Deserialize)]
struct Account {
    balance: i64,
    /// Set aside for payments and withdrawals that are under way.
    reserved: i64,
    paid_out: i64,
    /// The payments that were planned, and those that were made.
    planned: u64,
    paid: u64,
}

#[derive(Effect, Serialize, Deserialize)]
struct Payout {
    account: Id<Account>,
    amount: u32,
}

#[entity("account")]
impl Account {
    pub fn deposit(&mut self, amount: u32) {
        self.balance += i64::from(amount);
    }

    pub fn transfer(&mut self, cx: &mut Cx<Self>, to: Id<Self>, amount: u32) -> Result<(), String> {
        self.take(amount)?;
        cx.tell(&to).deposit(amount);
        Ok(())
    }

    pub fn plan(
        &mut self,
        cx: &mut Cx<Self>,
        to: Id<Self>,
        amount: u32,
        in_ms: u64,
    ) -> Result<(), String> {
        self.reserved += self.take(amount)?;
        self.planned += 1;
        cx.timer(self.planned.to_string(), cx.now().after(Duration::from_millis(in_ms)))
            .pay(to, amount);
        Ok(())
    }

    pub fn withdraw(&mut self, cx: &mut Cx<Self>, amount: u32) -> Result<(), String> {
        self.reserved += self.take(amount)?;
        cx.effect(Payout { account: cx.id().clone(), amount });
        Ok(())
    }

    pub fn statement(&self) -> Self {
        self.clone()
    }

    fn pay(&mut self, cx: &mut Cx<Self>, to: Id<Self>, amount: u32) {
        (self.reserved, self.paid) = (self.reserved - i64::from(amount), self.paid + 1);
        cx.tell(&to).deposit(amount);
    }

    fn confirm(&mut self, amount: u32) {
        self.reserved -= i64::from(amount);
        self.paid_out += i64::from(amount);
    }
}

impl Account {
    fn take(&mut self, amount: u32) -> Result<i64, String> {
        self.balance -= i64::from(amount);
        if self.balance < 0 { Err("too little".into()) } else { Ok(amount.into()) }
    }
}

fn main() -> ExitCode {
    let pay_out = async |id: EffectId, Payout { account, amount }| {
        let path = std::env::var("LEDGER_PAYOUTS")?;
        let mut file = tokio::fs::File::options().create(true).append(true).open(path).await?;
        file.write_all(format!("{id} {amount}\n").as_bytes()).await?;
        file.flush().await?;
        Ok(Account::at(account).confirm(amount))
    };
    Server::new().entities(Entities::new("ledger").with::<Account>()).effect(pay_out).main()
}
