//! Commands on a namespace with [siblings](crate::siblings).

use bytes::Bytes;
use peer_ring_core::app::Context;

use super::{KvClient, check_key, unexpected};
use crate::app::{Action, Reply};
use crate::level::Level;
use crate::rejection::{Rejection, Unserved};
use crate::siblings::{Answer, Step};

impl KvClient {
    /// Reads all values of a key, with their context.
    ///
    /// # Errors
    /// [`Unserved`], as for the other commands on siblings.
    pub async fn siblings(&self, key: impl Into<Bytes>) -> Result<Answer, Unserved> {
        self.run_on_siblings(key.into(), Step::Get).await
    }

    /// Replaces the values in `context` by `value`, or deletes them. Any others stay. Without a context,
    /// it replaces all that the owner holds.
    pub async fn resolve(
        &self,
        key: impl Into<Bytes>,
        context: Option<Context>,
        value: Option<Bytes>,
    ) -> Result<Answer, Unserved> {
        self.run_on_siblings(key.into(), Step::Replace { context, value }).await
    }

    /// Adds to a [counter](crate::siblings::Merge::Counter). The answer has the sum that one owner knows.
    pub async fn add(&self, key: impl Into<Bytes>, by: i64) -> Result<Answer, Unserved> {
        self.run_on_siblings(key.into(), Step::Add(by)).await
    }

    async fn run_on_siblings(&self, key: Bytes, step: Step) -> Result<Answer, Unserved> {
        if !matches!(self.level(), Some(Level::Siblings(_))) {
            return Err(Rejection::NoSiblings.into());
        }
        check_key(&key)?;
        let action = Action::Siblings { key, step: step.into() };
        let deadline = self.deadline_for(action.value_bytes());
        match self.ask_as_kept(action, deadline).await? {
            Reply::Siblings(answer) => Ok(*answer),
            Reply::Rejected(rejection) => Err(rejection.into()),
            reply => Err(unexpected(&reply).into()),
        }
    }
}
