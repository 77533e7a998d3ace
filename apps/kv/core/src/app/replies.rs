//! How the results of the store's parts become its replies.

use super::command::{Publishing, Reply};
use crate::{collection, redis, siblings};

impl From<collection::Ran> for Reply {
    fn from(ran: collection::Ran) -> Self {
        match ran {
            collection::Ran::Listed(page) => Self::Keys(page),
            collection::Ran::Deleted(count) => Self::Count(count),
            collection::Ran::Answered(answer) => Self::Collection(answer.into()),
        }
    }
}

impl From<redis::Ran> for Reply {
    fn from(redis::Ran { replies, published }: redis::Ran) -> Self {
        match replies {
            Some(replies) if !published.is_empty() => {
                Self::Publishing(Box::new(Publishing { replies, commands: published }))
            }
            replies => Self::Redis(replies),
        }
    }
}

impl From<siblings::Ran> for Reply {
    fn from(ran: siblings::Ran) -> Self {
        match ran {
            siblings::Ran::Read(held) => Self::Unmerged(held),
            siblings::Ran::Written(answer) => Self::Siblings(answer),
        }
    }
}
