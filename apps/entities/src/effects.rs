//! The functions that carry out effects.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::LocalBoxFuture;
use peer_ring_entities_core::internal::{Letter, Outcome, decode};
use peer_ring_entities_core::{Effect, EffectId, EffectResult};

/// Why an attempt of an effect has failed. It is tried again.
pub type EffectError = Box<dyn Error + Send + Sync>;

/// A function for each type of effect. [`EntityServer::effect`](crate::EntityServer::effect) collects them for a server.
#[derive(Clone, Default)]
#[must_use]
pub struct Effects(BTreeMap<&'static str, Arc<Function>>);

type Function = dyn Fn(EffectId, Bytes) -> LocalBoxFuture<'static, Outcome> + Send + Sync;

impl Effects {
    /// No functions.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds the function for the effects of type `F`. It runs at least once for each, with the same id every time.
    ///
    /// The functions of a node share one thread with a tokio runtime, so they must not block.
    ///
    /// # Panics
    /// When there is one for an effect of that name.
    #[track_caller]
    pub fn with<F: Effect, R: EffectResult>(
        mut self,
        function: impl AsyncFn(EffectId, F) -> Result<R, EffectError> + Send + Sync + 'static,
    ) -> Self {
        let function = Arc::new(function);
        let erased = move |id, fields: Bytes| -> LocalBoxFuture<'static, Outcome> {
            let function = Arc::clone(&function);
            Box::pin(async move {
                let effect =
                    decode(&fields).map_err(|why| format!("this release cannot read it: {why}"))?;
                function(id, effect).await.map_err(|error| with_causes(&*error))?.into_outcome()
            })
        };
        assert!(
            self.0.insert(F::NAME, Arc::new(erased)).is_none(),
            "two functions are for effects called {}",
            F::NAME
        );
        self
    }

    pub(crate) fn run(
        &self,
        id: EffectId,
        Letter { name, arguments }: Letter,
    ) -> LocalBoxFuture<'static, Outcome> {
        match self.0.get(&*name) {
            Some(function) => function(id, arguments),
            None => {
                Box::pin(
                    async move { Err(format!("this node has no function for the effect {name}")) },
                )
            }
        }
    }
}

fn with_causes(error: &(dyn Error + 'static)) -> String {
    let all = std::iter::successors(Some(error), |it| (*it).source());
    Vec::from_iter(all.map(ToString::to_string)).join(": ")
}
