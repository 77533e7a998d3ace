//! Replies to clients.

use std::fmt;

use peer_ring_kv_core::{Found, causal, siblings};

use crate::Call;
use crate::values::number;

/// A call of the store in the journal.
pub(crate) type StoreEntry = peer_ring_sim_core::subject::journal::Entry<Call, Reply>;

/// An answer of one of the two apps.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// A reply from the store.
    Store {
        /// The key.
        key: u32,
        /// The reply.
        reply: peer_ring_kv_core::Reply,
    },
    /// Counters with their counts.
    Counts(Vec<(u32, u64)>),
}

impl Reply {
    /// The value that the reply reports for the key `wanted`, if any.
    #[must_use]
    pub fn value_of(&self, wanted: u32) -> Option<&Found> {
        match self {
            Self::Store { key, reply: peer_ring_kv_core::Reply::Value(found) }
                if *key == wanted =>
            {
                found.as_ref()
            }
            Self::Store { key, reply: peer_ring_kv_core::Reply::Changed(changed) }
                if *key == wanted =>
            {
                changed.found.as_ref()
            }
            Self::Store { .. } | Self::Counts(_) => None,
        }
    }

    /// The answer to a command of a causal session, if it is one.
    #[must_use]
    pub fn causal(&self) -> Option<&causal::Answer> {
        match self {
            Self::Store { reply: peer_ring_kv_core::Reply::Causal(answer), .. } => Some(answer),
            Self::Store { .. } | Self::Counts(_) => None,
        }
    }

    /// The answer about the siblings of the key `wanted`, if it is one.
    #[must_use]
    pub fn siblings(&self, wanted: u32) -> Option<&siblings::Answer> {
        match self {
            Self::Store { key, reply: peer_ring_kv_core::Reply::Siblings(it) }
                if *key == wanted =>
            {
                Some(it)
            }
            Self::Store { .. } | Self::Counts(_) => None,
        }
    }
}

/// A reply of a namespace that is causal or has siblings, in words. `say` describes a value.
pub(crate) fn of_level(reply: &peer_ring_kv_core::Reply, say: impl Fn(&[u8]) -> String) -> String {
    use peer_ring_kv_core::Reply as Said;
    let found = |values: &[Found]| match values {
        [] => "ok, no value".to_owned(),
        _ => format!(
            "found {}",
            Vec::from_iter(values.iter().map(|it| say(&it.value))).join(" and ")
        ),
    };
    match reply {
        Said::Causal(answer) => match &answer.result {
            Ok(served) => found(served.found.as_slice()),
            Err(rejection) => format!("refused: {rejection}"),
        },
        Said::Siblings(answer) => found(&answer.values),
        Said::Unmerged(siblings) => format!("{} siblings", siblings.values.len()),
        Said::Rejected(rejection) => format!("refused: {rejection}"),
        other => format!("{other:?}"),
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        use peer_ring_kv_core::Reply as Said;
        match self {
            Self::Store { reply: Said::Value(Some(found)), .. } => {
                write!(f, "found {}", number(&found.value))
            }
            Self::Store { reply: Said::Value(None), .. } => write!(f, "found nothing"),
            Self::Store { reply: Said::Done { .. }, .. } => write!(f, "ok"),
            Self::Store { reply: Said::Keys(page), .. } => write!(f, "{} keys", page.keys.len()),
            Self::Store { reply: Said::Count(count), .. } => write!(f, "{count} deleted"),
            Self::Store { reply: Said::Changed(changed), .. } => match &changed.found {
                _ if changed.unmet.is_none() => write!(f, "ok"),
                Some(found) => write!(f, "unchanged, found {}", number(&found.value)),
                None => write!(f, "unchanged, found nothing"),
            },
            Self::Store { reply: Said::Redis(_), .. } => write!(f, "ran"),
            Self::Store { reply, .. } => f.write_str(&of_level(reply, |it| number(it).to_string())),
            Self::Counts(counts) => {
                let counts: Vec<_> = counts.iter().map(|(_, count)| count.to_string()).collect();
                write!(f, "counted {}", counts.join(", "))
            }
        }
    }
}
