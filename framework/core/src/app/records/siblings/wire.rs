//! How siblings travel between nodes.
//!
//! The released form has no field for the expiry of a plain value. So it goes at the end of the context, as a second
//! dot in that value's place, with the time where the node belongs. That dot is older than any write: an earlier release
//! finds that it replaces nothing, and drops it at the first join.

use serde::{Deserialize, Serialize};

use super::{Context, Dot, PLAIN, Sibling};
use crate::actor::Wall;
use crate::hlc::Stamp;
use crate::id::{Epoch, NodeId};
use crate::record::Version;

#[derive(Serialize, Deserialize)]
pub(super) struct Siblings {
    values: Vec<Sibling>,
    context: Context,
}

impl From<super::Siblings> for Siblings {
    fn from(super::Siblings { values, mut context }: super::Siblings) -> Self {
        context.0.extend(values.iter().find_map(Sibling::expires).map(dot_of));
        Self { values, context }
    }
}

impl From<Siblings> for super::Siblings {
    fn from(Siblings { mut values, mut context }: Siblings) -> Self {
        let time = |dot: &Dot| Wall(dot.version.node.0);
        if let Some(plain) = values.iter_mut().find(|it| it.dot.index == PLAIN) {
            plain.expires = context.0.pop_if(|dot| *dot == dot_of(time(dot))).as_ref().map(time);
        }
        Self { values, context }
    }
}

fn dot_of(expiry: Wall) -> Dot {
    let version = Version { epoch: Epoch::NONE, stamp: Stamp::ZERO, node: NodeId(expiry.0) };
    Dot { version, index: PLAIN }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::app::{self, encode};

    fn plain(expires: Option<Wall>) -> app::Siblings {
        let version = Version { epoch: Epoch(1), stamp: Stamp(1), node: NodeId(1) };
        let dot = Dot { version, index: PLAIN };
        let value = Sibling { value: "v".into(), is_own: false, dot, expires };
        app::Siblings { values: vec![value], context: Context(vec![dot]) }
    }

    fn joined(replies: impl IntoIterator<Item = app::Siblings>) -> app::Siblings {
        let mut all = app::Siblings::default();
        replies.into_iter().for_each(|reply| all.join(reply));
        all
    }

    #[test]
    fn an_expiry_arrives() {
        for sent in [None, Some(Wall(7))].map(plain) {
            assert_eq!(postcard::from_bytes(&encode(&sent)), Ok(sent));
        }
    }

    #[test]
    fn an_earlier_release_sees_no_trace_of_an_expiry() {
        let read = |expires| {
            let Siblings { values, context } =
                postcard::from_bytes(&encode(&plain(expires))).unwrap();
            app::Siblings { values, context }
        };
        assert_eq!(joined([Some(Wall(7)), None, Some(Wall(9))].map(read)), plain(None));
    }

    #[test]
    fn the_earliest_expiry_of_all_replicas_counts() {
        let replies = [None, Some(Wall(7)), Some(Wall(9)), None].map(plain);
        assert_eq!(joined(replies), plain(Some(Wall(7))));
    }
}
