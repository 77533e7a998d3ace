//! The store's commands in a namespace that is causal or has siblings.
//!
//! Its records are not plain values. A plain read or write runs there as one without a token or a context.

use std::collections::BTreeSet;
use std::ops::{Bound, ControlFlow};

use bytes::Bytes;
use peer_ring_core::app::{Answers, Records, Siblings, key_of_sibling};

use crate::app::{Action, Reply, clear};
use crate::causal;
use crate::causal::{Reach, Served, Step, Token};
use crate::collection::Call;
use crate::history::Log;
use crate::level::Level;
use crate::merge::Merge;
use crate::namespace::Namespace;
use crate::page::{Lowest, Page};
use crate::record::record_key;
use crate::rejection::Rejection;
use crate::siblings;

impl Level {
    /// Runs an action in `namespace`, which `n` owners keep.
    pub(super) fn run(
        self,
        records: &mut Records<'_>,
        (namespace, n): (&Namespace, u8),
        action: Action,
    ) -> Result<Reply, Rejection> {
        let of = |key: &[u8]| record_key(namespace, key);
        Ok(match (self, action) {
            (Self::Causal, Action::Causal(call)) => {
                let key = of(&call.key);
                Reply::Causal(call.run(records, &key, n).into())
            }
            (Self::Siblings(merge), Action::Siblings { key, step }) => {
                step.run(records, &of(&key), merge)?.into()
            }
            (_, Action::Get { key }) => self.plain(records, &of(&key), Step::Get)?,
            (_, Action::Put { key, value, expires }) => {
                self.plain(records, &of(&key), Step::Put(value, expires))?
            }
            (_, Action::Delete { key }) => self.plain(records, &of(&key), Step::Delete)?,
            (_, Action::Keys { from, limit, .. }) => {
                let mut lowest = Lowest::new(from, limit);
                self.each_key(records, namespace, |key| lowest.offer(key));
                Reply::Keys(lowest.into_page())
            }
            (_, Action::Collection(call)) if matches!(*call, Call::Keys { .. }) => match *call {
                Call::Keys { at, from, limit, kind: None } => {
                    self.run(records, (namespace, n), Action::Keys { at, from, limit })?
                }
                _ => Reply::Keys(Page::default()),
            },
            (_, Action::Count { .. }) => {
                let mut keys = BTreeSet::new();
                self.each_key(records, namespace, |key| _ = keys.insert(key.to_vec()));
                Reply::Count(keys.len() as u64)
            }
            (_, Action::Clear { .. }) => {
                Reply::Count(clear(records, Log::new(None), [namespace.clone()]))
            }
            (_, Action::ClearAll { .. }) => {
                Reply::Count(clear(records, Log::new(None), namespace.databases()))
            }
            (_, Action::Causal(_)) => return Err(Rejection::NotCausal),
            (_, Action::Siblings { .. }) => return Err(Rejection::NoSiblings),
            (
                _,
                Action::Touch { .. }
                | Action::Change { .. }
                | Action::Redis(_)
                | Action::Collection(_)
                | Action::History { .. },
            ) => {
                return Err(Rejection::NoChanges);
            }
        })
    }

    fn plain(self, records: &mut Records<'_>, key: &[u8], step: Step) -> Result<Reply, Rejection> {
        let (is_read, is_delete) = (step == Step::Get, step == Step::Delete);
        let Self::Siblings(merge) = self else {
            let (reach, token) = (Reach::All, Token::default());
            let call = causal::Call { key: Bytes::new(), step, reach, token };
            let Served { found, version, existed } = call.run(records, key, 1).result?;
            return Ok(if is_read {
                Reply::Value(found)
            } else {
                Reply::Done { version, existed }
            });
        };
        let step = match step {
            Step::Get => siblings::Step::Get,
            Step::Put(value, None) => siblings::Step::Replace { context: None, value: Some(value) },
            Step::Put(_, Some(_)) => return Err(Rejection::NoExpiry),
            Step::Delete => siblings::Step::Replace { context: None, value: None },
        };
        Ok(match step.run(records, key, merge)?.into() {
            Reply::Siblings(it) => {
                Reply::Done { version: it.version, existed: it.existed && is_delete }
            }
            unmerged => unmerged,
        })
    }

    /// Visits the keys that have a value, some of them several times.
    fn each_key(self, records: &Records<'_>, namespace: &Namespace, mut visit: impl FnMut(&[u8])) {
        let prefix = record_key(namespace, b"");
        let mut pass = |key: &[u8], is_live: bool| match key.strip_prefix(&prefix[..]) {
            Some(key) => {
                if is_live {
                    visit(key);
                }
                ControlFlow::Continue(())
            }
            None => ControlFlow::Break(()),
        };
        let (from, wall) = (Bound::Included(&prefix[..]), records.wall());
        match self {
            Self::Causal => records.scan(from, |key, it| pass(key, causal::is_live(it, wall))),
            Self::Siblings(_) => records.scan_keys(from, |key| pass(key_of_sibling(key), true)),
        }
    }
}

/// The answer to a read of siblings, from the replies of its replicas.
pub(super) fn reconcile_siblings(
    answers: Answers<Reply>,
    merge: Option<Merge>,
) -> Result<siblings::Answer, Reply> {
    let mut all = Siblings::default();
    for reply in answers.others.into_iter().chain([answers.freshest]) {
        let Reply::Unmerged(more) = reply else { return Err(reply) };
        all.join(*more);
    }
    Ok(siblings::read(all, merge))
}
