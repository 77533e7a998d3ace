//! What commands do to keys, as keyspace notifications name it.

use serde::{Deserialize, Serialize};

macro_rules! events {
    ($($(#[$doc:meta])* $variant:ident $name:literal $class:expr;)*) => {
        /// What a command does to a key.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[expect(missing_docs, reason = "they are the events of Redis")]
        pub enum Event {
            $($(#[$doc])* $variant,)*
        }

        impl Event {
            /// Its name in Redis.
            #[must_use]
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }

            /// The letter that enables it in `notify-keyspace-events`; `None` if Redis has no such event.
            #[must_use]
            pub fn class(self) -> Option<u8> {
                match self {
                    $(Self::$variant => $class,)*
                }
            }
        }
    };
}

// A history stores an event by its place here, so a new one goes last.
events! {
    New "new" Some(b'n');
    Set "set" Some(b'$');
    Del "del" Some(b'g');
    Expire "expire" Some(b'g');
    Persist "persist" Some(b'g');
    Expired "expired" Some(b'x');
    Incrby "incrby" Some(b'$');
    Incrbyfloat "incrbyfloat" Some(b'$');
    Append "append" Some(b'$');
    Setrange "setrange" Some(b'$');
    Setbit "setbit" Some(b'$');
    RenameFrom "rename_from" Some(b'g');
    RenameTo "rename_to" Some(b'g');
    CopyTo "copy_to" Some(b'g');
    /// The key was deleted with all others.
    Flush "flush" None;
    Restore "restore" Some(b'g');
    Lpush "lpush" Some(b'l');
    Rpush "rpush" Some(b'l');
    Lpop "lpop" Some(b'l');
    Rpop "rpop" Some(b'l');
    Linsert "linsert" Some(b'l');
    Lset "lset" Some(b'l');
    Lrem "lrem" Some(b'l');
    Ltrim "ltrim" Some(b'l');
    Hset "hset" Some(b'h');
    Hincrby "hincrby" Some(b'h');
    Hincrbyfloat "hincrbyfloat" Some(b'h');
    Hdel "hdel" Some(b'h');
    Sadd "sadd" Some(b's');
    Srem "srem" Some(b's');
    Spop "spop" Some(b's');
    Sinterstore "sinterstore" Some(b's');
    Sunionstore "sunionstore" Some(b's');
    Sdiffstore "sdiffstore" Some(b's');
    Zadd "zadd" Some(b'z');
    Zincr "zincr" Some(b'z');
    Zrem "zrem" Some(b'z');
    Zremrangebyrank "zremrangebyrank" Some(b'z');
    Zremrangebyscore "zremrangebyscore" Some(b'z');
    Zremrangebylex "zremrangebylex" Some(b'z');
    Zpopmin "zpopmin" Some(b'z');
    Zpopmax "zpopmax" Some(b'z');
    Zinterstore "zinterstore" Some(b'z');
    Zunionstore "zunionstore" Some(b'z');
    Zdiffstore "zdiffstore" Some(b'z');
    Zrangestore "zrangestore" Some(b'z');
    Xadd "xadd" Some(b't');
    Xtrim "xtrim" Some(b't');
    Xdel "xdel" Some(b't');
    Xsetid "xsetid" Some(b't');
    XgroupCreate "xgroup-create" Some(b't');
    XgroupSetid "xgroup-setid" Some(b't');
    XgroupDestroy "xgroup-destroy" Some(b't');
    XgroupCreateconsumer "xgroup-createconsumer" Some(b't');
    XgroupDelconsumer "xgroup-delconsumer" Some(b't');
    /// A group of a stream has got or acknowledged entries.
    Pending "pending" None;
    /// A shard of a queue has changed.
    Queue "queue" None;
}
