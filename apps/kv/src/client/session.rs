//! Commands of a [causal](crate::causal) session.
//!
//! Unless a quorum is given, a command asks a majority of the owners, and one if there is no majority. A
//! read that finds them behind asks more.

use std::time::{Duration, Instant};

use bytes::Bytes;
use peer_ring::{Failure, Key, PeerState, Seat};

use super::{KvClient, Written, check_key, time_left, unexpected};
use crate::app::{Action, Found, Reply};
use crate::causal::{Call, Reach, Served, Step, Token};
use crate::level::Level;
use crate::rejection::{Rejection, Unserved};
use crate::ttl::Ttl;

/// The first and the longest pause of a command that waits for the owners to catch up.
const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// A client's place in the history of the causal namespaces.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Session {
    /// Its past. It goes on at any node, in any process.
    pub token: Token,
    /// Whether a command fails at once with [`Rejection::Behind`], instead of waiting until its timeout.
    pub is_impatient: bool,
}

impl KvClient {
    /// Reads a value that is no older than any in the past of `session`.
    ///
    /// # Errors
    /// [`Unserved`], as for the other commands of a session.
    pub async fn get_in(
        &self,
        session: &mut Session,
        key: impl Into<Bytes>,
    ) -> Result<Option<Found>, Unserved> {
        Ok(self.run_in(session, key.into(), Step::Get).await?.found)
    }

    /// Writes a value. Whoever reads it gets the past of `session`.
    pub async fn put_in(
        &self,
        session: &mut Session,
        key: impl Into<Bytes>,
        value: impl Into<Bytes>,
        ttl: Ttl,
    ) -> Result<Written, Unserved> {
        let expires = self.expiry(ttl);
        let served = self.run_in(session, key.into(), Step::Put(value.into(), expires)).await?;
        Ok(Written { version: served.version, existed: false, expires, hints: 0 })
    }

    /// Deletes a value. Whoever finds it missing gets the past of `session`.
    pub async fn delete_in(
        &self,
        session: &mut Session,
        key: impl Into<Bytes>,
    ) -> Result<Written, Unserved> {
        let Served { version, existed, .. } =
            self.run_in(session, key.into(), Step::Delete).await?;
        Ok(Written { version, existed, expires: None, hints: 0 })
    }

    async fn run_in(
        &self,
        session: &mut Session,
        key: Bytes,
        step: Step,
    ) -> Result<Served, Unserved> {
        if self.level() != Some(Level::Causal) {
            return Err(Rejection::NotCausal.into());
        }
        check_key(&key)?;
        let deadline = self.deadline_for(step.value_bytes());
        let mut pause = PAUSE_MIN;
        loop {
            let result = self.find_owners(session, (&key, &step), deadline).await;
            let is_behind = result == Err(Rejection::Behind.into());
            if !is_behind || session.is_impatient || time_left(deadline) < pause + PAUSE_MAX {
                return result;
            }
            tokio::time::sleep(pause).await;
            pause = PAUSE_MAX.min(pause * 2);
        }
    }

    /// Tries each number of owners that may serve the command.
    async fn find_owners(
        &self,
        session: &mut Session,
        (key, step): (&Bytes, &Step),
        deadline: Instant,
    ) -> Result<Served, Unserved> {
        let (settings, is_read) = (self.current_settings(), *step == Step::Get);
        let (n, given) =
            (settings.n.get(), self.quorum.q.or(if is_read { settings.r } else { settings.w }));
        let mut ask = async |reach, may_be_followed: bool| {
            // A read that waits for silent owners leaves time for the next attempt.
            let deadline =
                deadline - time_left(deadline) / 2 * u32::from(may_be_followed && is_read);
            let token = session.token.clone();
            let call = Call { key: key.clone(), step: step.clone(), reach, token };
            match self.ask_as_kept(Action::Causal(call.into()), deadline).await? {
                Reply::Causal(answer) => {
                    session.token = answer.token;
                    Ok(answer.result?)
                }
                Reply::Rejected(rejection) => Err(rejection.into()),
                reply => Err(Unserved::from(unexpected(&reply))),
            }
        };
        let (owners, up) = self.owners_of(key);
        let is_possible = |reach: Reach| reach.of(owners) <= up;
        let usual = if is_possible(Reach::Majority) { Reach::Majority } else { Reach::ONE };
        let mut reach = given.map_or(usual, Reach::Exactly);
        let may_ask_fewer = given.is_none() && reach == Reach::Majority;
        let mut result = ask(reach, may_ask_fewer).await;
        if may_ask_fewer && lacks_owners(&result) {
            let alone = ask(Reach::ONE, false).await;
            // The first attempt of a write may have happened, whatever became of the second.
            let is_open = matches!(&result, Err(Unserved::Failed(it)) if it.may_have_happened());
            return if is_open && alone.is_err() { result } else { alone };
        }
        for wider in [Reach::Majority, Reach::All] {
            if is_read
                && result == Err(Rejection::Behind.into())
                && wider.of(n) > reach.of(n)
                && is_possible(wider)
            {
                match ask(wider, true).await {
                    failed if lacks_owners(&failed) => break,
                    other => (reach, result) = (wider, other),
                }
            }
        }
        result
    }

    /// How many owners `key` has, and how many of them answer this node's probes.
    fn owners_of(&self, key: &[u8]) -> (u8, u8) {
        let (view, n) = (self.handle.view(), self.current_settings().n.get());
        let Some(ring) = &view.ring else { return (n, n) };
        let owners = ring.owners(ring.partition(Key::new(key)), n.min(ring.replicas()));
        let is_up = |seat: &&Seat| {
            **seat == self.handle.name().seat() || view.health.state(**seat) == PeerState::Alive
        };
        let count = |count: usize| u8::try_from(count).expect("at most n");
        (count(owners.len()), count(owners.iter().filter(is_up).count()))
    }
}

/// Whether too few owners answered, and there is time to ask fewer.
fn lacks_owners(result: &Result<Served, Unserved>) -> bool {
    matches!(
        result,
        Err(Unserved::Failed(
            Failure::QuorumNotMet { .. } | Failure::TimedOut { may_have_happened: false, .. }
        ))
    )
}
