//! The limiter's commands and answers in a story.

use peer_ring_core::app::{App, decode};
use peer_ring_core::id::AppId;
use peer_ring_limiter::Budgets;
use peer_ring_limiter::app::{Action, Answer, Command, Settlement};
use peer_ring_sim_core::story::{Claims, Words};

use crate::claims;

pub struct LimiterWords;

impl Words for LimiterWords {
    fn command(&self, _: AppId, bytes: &[u8]) -> String {
        let returns = |settled: &[Settlement]| {
            settled
                .iter()
                .map(|it| format!(", settle a share with {} used", it.used))
                .collect::<String>()
        };
        match decode::<Command>(bytes).ok().as_ref().and_then(|it| it.actions.first()) {
            Some((_, Action::Hit { cost, want: 0, settled })) => {
                format!("hit {cost}{}", returns(settled))
            }
            Some((_, Action::Hit { cost, want, settled })) => {
                format!("hit {cost}, want {want}{}", returns(settled))
            }
            Some((_, Action::Settle(settled))) => format!("tick{}", returns(settled)),
            other => format!("{other:?}"),
        }
    }

    fn reply(&self, _: AppId, bytes: &[u8]) -> String {
        decode::<<Budgets as App>::Reply>(bytes).iter().flatten().map(answer).collect()
    }

    fn claims(&self) -> Claims {
        claims::ALL
    }
}

pub fn answer(Answer { decision, share }: &Answer) -> String {
    let verdict = if decision.is_over { "refused" } else { "done" };
    let share = share.map(|it| format!(", a share of {} for {:?}", it.amount, it.lasts));
    // Clocks begin at a multiple of 1000 seconds.
    let at = decision.at.0 % 1_000_000;
    format!("{verdict} at {at} ms, {} left{}", decision.remaining, share.unwrap_or_default())
}
