//! The list of commands. The enum, the look-up by name and the replies to `COMMAND` are all generated from it.

use peer_ring_fronts::class::Class;
use peer_ring_fronts::resp::flags::Flags;

use super::{CommandGroup, CommandSpec, KeyPositions};

macro_rules! commands {
    ($($variant:ident $upper:literal $name:literal $arity:literal $class:ident $keys:ident
        $since:literal $group:ident $summary:literal $([$($flag:ident)*])?;)*) => {
        /// A command.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Name {
            $(#[doc = $summary] $variant,)*
        }

        /// All commands, in the order of their names.
        pub const ALL: &[Name] = &[$(Name::$variant,)*];

        pub(super) const ROWS: &[CommandSpec] = &[$(
            CommandSpec::new($name, $arity)
                .built_in(Class::$class, CommandGroup::$group, $since, &[$($(Flags::$flag,)*)?])
                .with_keys(KeyPositions::$keys)
                .with_summary($summary),)*];

        pub(super) fn find_upper(upper: &[u8]) -> Option<Name> {
            match upper {
                $($upper => Some(Name::$variant),)*
                _ => None,
            }
        }
    };
}

commands! {
    Acl b"ACL" "acl" -2 Local None "6.0.0" Server "Shows the users and their rights.";
    Append b"APPEND" "append" 3 Write First "2.0.0" String "Appends to a value." [DENYOOM FAST];
    Auth b"AUTH" "auth" -2 Local None "1.0.0" Connection "Logs in as a user." [NOSCRIPT LOADING STALE FAST NO_AUTH ALLOW_BUSY];
    Bitcount b"BITCOUNT" "bitcount" -2 Read First "2.6.0" Bitmap "Counts the bits that are set in a value.";
    Blmove b"BLMOVE" "blmove" 6 Write Two "6.2.0" List "Waits for an element of a list, and moves it to another list." [DENYOOM NOSCRIPT BLOCKING];
    Blmpop b"BLMPOP" "blmpop" -5 Write Counted "7.0.0" List "Waits for elements of the first of several lists, and takes them." [BLOCKING MOVABLEKEYS];
    Blpop b"BLPOP" "blpop" -3 Write AllButLast "2.0.0" List "Waits for the first element of a list, and takes it." [NOSCRIPT BLOCKING];
    Brpop b"BRPOP" "brpop" -3 Write AllButLast "2.0.0" List "Waits for the last element of a list, and takes it." [NOSCRIPT BLOCKING];
    Brpoplpush b"BRPOPLPUSH" "brpoplpush" 4 Write Two "2.2.0" List "Waits for the last element of a list, and moves it to the front of another." [DENYOOM NOSCRIPT BLOCKING];
    Bzmpop b"BZMPOP" "bzmpop" -5 Write Counted "7.0.0" SortedSet "Waits for members of the first of several sorted sets, and takes them." [BLOCKING MOVABLEKEYS];
    Bzpopmax b"BZPOPMAX" "bzpopmax" -3 Write AllButLast "5.0.0" SortedSet "Waits for the member with the highest score, and takes it." [NOSCRIPT BLOCKING FAST];
    Bzpopmin b"BZPOPMIN" "bzpopmin" -3 Write AllButLast "5.0.0" SortedSet "Waits for the member with the lowest score, and takes it." [NOSCRIPT BLOCKING FAST];
    Client b"CLIENT" "client" -2 Local None "2.4.0" Connection "Inspects and manages connections." [NO_CATEGORY];
    Command b"COMMAND" "command" -1 Local None "2.8.13" Server "Returns information about commands." [LOADING STALE];
    Config b"CONFIG" "config" -2 Local None "2.0.0" Server "Returns the configuration parameters that tools ask for.";
    Copy b"COPY" "copy" -3 Write Two "6.2.0" Generic "Copies a value to a key with the same hash tag." [DENYOOM];
    Dbsize b"DBSIZE" "dbsize" 1 Sweep None "1.0.0" Server "Counts the keys in the whole cluster." [FAST KEYSPACE];
    Decr b"DECR" "decr" 2 Write First "1.0.0" String "Subtracts one from an integer." [DENYOOM FAST];
    Decrby b"DECRBY" "decrby" 3 Write First "1.0.0" String "Subtracts from an integer." [DENYOOM FAST];
    Del b"DEL" "del" -2 Write All "1.0.0" Generic "Deletes keys." [DELETES MULTI_SHARD AGG_SUM];
    Discard b"DISCARD" "discard" 1 Local None "2.0.0" Transactions "Ends a transaction." [NOSCRIPT LOADING STALE FAST ALLOW_BUSY];
    Echo b"ECHO" "echo" 2 Local None "1.0.0" Connection "Returns its argument." [LOADING STALE FAST];
    Eval b"EVAL" "eval" -3 Write Counted "2.6.0" Scripting "Runs a Lua script on keys with one hash tag." [NOSCRIPT STALE SKIP_MONITOR NO_MANDATORY_KEYS MOVABLEKEYS NO_CLASS];
    EvalRo b"EVAL_RO" "eval_ro" -3 Read Counted "7.0.0" Scripting "Runs a Lua script that only reads." [NOSCRIPT STALE SKIP_MONITOR NO_MANDATORY_KEYS MOVABLEKEYS];
    Evalsha b"EVALSHA" "evalsha" -3 Write Counted "2.6.0" Scripting "Runs a Lua script that this node has seen." [NOSCRIPT STALE SKIP_MONITOR NO_MANDATORY_KEYS MOVABLEKEYS NO_CLASS];
    EvalshaRo b"EVALSHA_RO" "evalsha_ro" -3 Read Counted "7.0.0" Scripting "Runs a Lua script that this node has seen, and that only reads." [NOSCRIPT STALE SKIP_MONITOR NO_MANDATORY_KEYS MOVABLEKEYS];
    Exec b"EXEC" "exec" 1 Local None "1.2.0" Transactions "Runs the commands of a transaction." [NOSCRIPT LOADING STALE SKIP_SLOWLOG];
    Exists b"EXISTS" "exists" -2 Read All "1.0.0" Generic "Counts those of the keys that exist." [FAST PROBES MULTI_SHARD AGG_SUM];
    Expire b"EXPIRE" "expire" -3 Write First "1.0.0" Generic "Sets a key's time to live in seconds." [FAST];
    Expireat b"EXPIREAT" "expireat" -3 Write First "1.2.0" Generic "Sets a key's expiry as a Unix time in seconds." [FAST];
    Expiretime b"EXPIRETIME" "expiretime" 2 Read First "7.0.0" Generic "Returns a key's expiry as a Unix time in seconds." [FAST];
    Flushall b"FLUSHALL" "flushall" -1 Write None "1.0.0" Server "Deletes every key of all databases." [KEYSPACE DANGEROUS];
    Flushdb b"FLUSHDB" "flushdb" -1 Write None "1.0.0" Server "Deletes every key of the database." [KEYSPACE DANGEROUS];
    Get b"GET" "get" 2 Read First "1.0.0" String "Reads a value." [FAST];
    Getbit b"GETBIT" "getbit" 3 Read First "2.2.0" Bitmap "Reads a bit of a value." [FAST];
    Getdel b"GETDEL" "getdel" 2 Write First "6.2.0" String "Reads a value, and deletes it." [FAST TAKES];
    Getex b"GETEX" "getex" -2 Write First "6.2.0" String "Reads a value, and changes its expiry." [FAST];
    Getrange b"GETRANGE" "getrange" 4 Read First "2.4.0" String "Reads a part of a value.";
    Getset b"GETSET" "getset" 3 Write First "1.0.0" String "Writes a value, and returns the old one." [DENYOOM FAST];
    Hdel b"HDEL" "hdel" -3 Write First "2.0.0" Hash "Deletes fields of a hash." [FAST];
    Hello b"HELLO" "hello" -1 Local None "6.0.0" Connection "Chooses the protocol." [NOSCRIPT LOADING STALE FAST NO_AUTH ALLOW_BUSY];
    Hexists b"HEXISTS" "hexists" 3 Read First "2.0.0" Hash "Tells whether a hash has a field." [FAST];
    Hget b"HGET" "hget" 3 Read First "2.0.0" Hash "Reads a field of a hash." [FAST];
    Hgetall b"HGETALL" "hgetall" 2 Read First "2.0.0" Hash "Reads a whole hash.";
    Hincrby b"HINCRBY" "hincrby" 4 Write First "2.0.0" Hash "Adds to an integer in a hash." [DENYOOM FAST];
    Hincrbyfloat b"HINCRBYFLOAT" "hincrbyfloat" 4 Write First "2.6.0" Hash "Adds to a decimal number in a hash." [DENYOOM FAST];
    Hkeys b"HKEYS" "hkeys" 2 Read First "2.0.0" Hash "Lists the fields of a hash.";
    Hlen b"HLEN" "hlen" 2 Read First "2.0.0" Hash "Counts the fields of a hash." [FAST];
    Hmget b"HMGET" "hmget" -3 Read First "2.0.0" Hash "Reads several fields of a hash." [FAST];
    Hmset b"HMSET" "hmset" -4 Write First "2.0.0" Hash "Writes fields of a hash." [DENYOOM FAST];
    Hrandfield b"HRANDFIELD" "hrandfield" -2 Read First "6.2.0" Hash "Draws fields of a hash.";
    Hscan b"HSCAN" "hscan" -3 Read First "2.8.0" Hash "Lists a hash, page by page.";
    Hset b"HSET" "hset" -4 Write First "2.0.0" Hash "Writes fields of a hash, and counts the new ones." [DENYOOM FAST];
    Hsetnx b"HSETNX" "hsetnx" 4 Write First "2.0.0" Hash "Writes a field that a hash does not have." [DENYOOM FAST];
    Hstrlen b"HSTRLEN" "hstrlen" 3 Read First "3.2.0" Hash "Returns the length of a field's value." [FAST];
    Hvals b"HVALS" "hvals" 2 Read First "2.0.0" Hash "Lists the values of a hash.";
    Incr b"INCR" "incr" 2 Write First "1.0.0" String "Adds one to an integer." [DENYOOM FAST];
    Incrby b"INCRBY" "incrby" 3 Write First "1.0.0" String "Adds to an integer." [DENYOOM FAST];
    Incrbyfloat b"INCRBYFLOAT" "incrbyfloat" 3 Write First "2.6.0" String "Adds to a decimal number." [DENYOOM FAST];
    Info b"INFO" "info" -1 Local None "1.0.0" Server "Returns information about this node." [LOADING STALE DANGEROUS];
    Keys b"KEYS" "keys" 2 Sweep None "1.0.0" Generic "Lists the keys of the whole cluster that match a pattern." [DANGEROUS];
    Lindex b"LINDEX" "lindex" 3 Read First "1.0.0" List "Reads an element of a list.";
    Linsert b"LINSERT" "linsert" 5 Write First "2.2.0" List "Puts an element beside another." [DENYOOM];
    Llen b"LLEN" "llen" 2 Read First "1.0.0" List "Counts the elements of a list." [FAST];
    Lmove b"LMOVE" "lmove" 5 Write Two "6.2.0" List "Moves an element from an end of one list to an end of another." [DENYOOM];
    Lmpop b"LMPOP" "lmpop" -4 Write CountedFirst "7.0.0" List "Takes elements of the first of several lists." [MOVABLEKEYS];
    Lpop b"LPOP" "lpop" -2 Write First "1.0.0" List "Takes the first elements of a list." [FAST];
    Lpos b"LPOS" "lpos" -3 Read First "6.0.6" List "Finds elements in a list.";
    Lpush b"LPUSH" "lpush" -3 Write First "1.0.0" List "Puts elements at the front of a list." [DENYOOM FAST];
    Lpushx b"LPUSHX" "lpushx" -3 Write First "2.2.0" List "Puts elements at the front of a list that exists." [DENYOOM FAST];
    Lrange b"LRANGE" "lrange" 4 Read First "1.0.0" List "Reads a part of a list.";
    Lrem b"LREM" "lrem" 4 Write First "1.0.0" List "Removes equal elements from a list.";
    Lset b"LSET" "lset" 4 Write First "1.0.0" List "Replaces an element of a list." [DENYOOM];
    Ltrim b"LTRIM" "ltrim" 4 Write First "1.0.0" List "Cuts a list down to a part of it.";
    Memory b"MEMORY" "memory" -2 Read Second "4.0.0" Server "Estimates the memory that a key takes." [NO_CLASS];
    Mget b"MGET" "mget" -2 Read All "1.0.0" String "Reads values." [FAST MULTI_SHARD];
    Mset b"MSET" "mset" -3 Write Pairs "1.0.1" String "Writes several values, not atomically." [DENYOOM OVERWRITES MULTI_SHARD ALL_SUCCEEDED];
    Msetnx b"MSETNX" "msetnx" -3 Write Pairs "1.0.1" String "Writes values under one hash tag, if none of the keys exists." [DENYOOM];
    Multi b"MULTI" "multi" 1 Local None "1.2.0" Transactions "Begins a transaction." [NOSCRIPT LOADING STALE FAST ALLOW_BUSY];
    Object b"OBJECT" "object" -2 Read Second "2.2.3" Generic "Tells how Redis would keep a value." [NO_CLASS];
    Persist b"PERSIST" "persist" 2 Write First "2.2.0" Generic "Removes a key's expiry." [FAST];
    Pexpire b"PEXPIRE" "pexpire" -3 Write First "2.6.0" Generic "Sets a key's time to live in milliseconds." [FAST];
    Pexpireat b"PEXPIREAT" "pexpireat" -3 Write First "2.6.0" Generic "Sets a key's expiry as a Unix time in milliseconds." [FAST];
    Pexpiretime b"PEXPIRETIME" "pexpiretime" 2 Read First "7.0.0" Generic "Returns a key's expiry as a Unix time in milliseconds." [FAST];
    Ping b"PING" "ping" -1 Local None "1.0.0" Connection "Answers." [FAST];
    Psetex b"PSETEX" "psetex" 4 Write First "2.6.0" String "Writes a value with a time to live in milliseconds." [DENYOOM OVERWRITES];
    Pttl b"PTTL" "pttl" 2 Read First "2.6.0" Generic "Returns a key's time to live in milliseconds." [FAST NONDETERMINISTIC];
    Quit b"QUIT" "quit" -1 Local None "1.0.0" Connection "Closes the connection." [NOSCRIPT LOADING STALE FAST NO_AUTH ALLOW_BUSY];
    Randomkey b"RANDOMKEY" "randomkey" 1 Sweep None "1.0.0" Generic "Returns some key.";
    Rename b"RENAME" "rename" 3 Write Two "1.0.0" Generic "Moves a value to a key with the same hash tag.";
    Renamenx b"RENAMENX" "renamenx" 3 Write Two "1.0.0" Generic "Moves a value to a new key with the same hash tag." [FAST];
    Reset b"RESET" "reset" 1 Local None "6.2.0" Connection "Resets the connection." [NOSCRIPT LOADING STALE FAST NO_AUTH ALLOW_BUSY];
    Resolve b"RESOLVE" "resolve" -3 Write First "7.0.0" String "Replaces the siblings in a context by a value, or deletes them." [FAST];
    Rpop b"RPOP" "rpop" -2 Write First "1.0.0" List "Takes the last elements of a list." [FAST];
    Rpoplpush b"RPOPLPUSH" "rpoplpush" 3 Write Two "1.2.0" List "Moves the last element of a list to the front of another." [DENYOOM];
    Rpush b"RPUSH" "rpush" -3 Write First "1.0.0" List "Puts elements at the end of a list." [DENYOOM FAST];
    Rpushx b"RPUSHX" "rpushx" -3 Write First "2.2.0" List "Puts elements at the end of a list that exists." [DENYOOM FAST];
    Sadd b"SADD" "sadd" -3 Write First "1.0.0" Set "Adds members to a set." [DENYOOM FAST];
    Scan b"SCAN" "scan" -2 Sweep None "2.8.0" Generic "Lists keys of the whole cluster, page by page.";
    Scard b"SCARD" "scard" 2 Read First "1.0.0" Set "Counts the members of a set." [FAST];
    Script b"SCRIPT" "script" -2 Local None "2.6.0" Scripting "Manages the scripts that this node has seen.";
    Sdiff b"SDIFF" "sdiff" -2 Read All "1.0.0" Set "Lists the members of a set that other sets lack.";
    Sdiffstore b"SDIFFSTORE" "sdiffstore" -3 Write All "1.0.0" Set "Stores the members of a set that other sets lack." [DENYOOM];
    Select b"SELECT" "select" 2 Local None "1.0.0" Connection "Chooses a database, from 0 to 15." [LOADING STALE FAST];
    Session b"SESSION" "session" -2 Local None "7.0.0" Connection "Shows or joins the token of a causal session." [FAST];
    Set b"SET" "set" -3 Write First "1.0.0" String "Writes a value." [DENYOOM OVERWRITES];
    Setbit b"SETBIT" "setbit" 4 Write First "2.2.0" Bitmap "Sets or clears a bit of a value." [DENYOOM];
    Setex b"SETEX" "setex" 4 Write First "2.0.0" String "Writes a value with a time to live in seconds." [DENYOOM OVERWRITES];
    Setnx b"SETNX" "setnx" 3 Write First "1.0.0" String "Writes a value if the key has none." [DENYOOM FAST];
    Setrange b"SETRANGE" "setrange" 4 Write First "2.2.0" String "Overwrites a part of a value." [DENYOOM];
    Siblings b"SIBLINGS" "siblings" 2 Read First "7.0.0" String "Reads the concurrent values of a key, with their context." [FAST];
    Sinter b"SINTER" "sinter" -2 Read All "1.0.0" Set "Lists the members that sets share.";
    Sintercard b"SINTERCARD" "sintercard" -3 Read CountedFirst "7.0.0" Set "Counts the members that sets share." [MOVABLEKEYS];
    Sinterstore b"SINTERSTORE" "sinterstore" -3 Write All "1.0.0" Set "Stores the members that sets share." [DENYOOM];
    Sismember b"SISMEMBER" "sismember" 3 Read First "1.0.0" Set "Tells whether a set has a member." [FAST];
    Smembers b"SMEMBERS" "smembers" 2 Read First "1.0.0" Set "Lists a whole set.";
    Smismember b"SMISMEMBER" "smismember" -3 Read First "6.2.0" Set "Tells which of several members a set has." [FAST];
    Smove b"SMOVE" "smove" 4 Write Two "1.0.0" Set "Moves a member to another set." [FAST];
    Spop b"SPOP" "spop" -2 Write First "1.0.0" Set "Draws members of a set, and removes them." [FAST];
    Srandmember b"SRANDMEMBER" "srandmember" -2 Read First "1.0.0" Set "Draws members of a set.";
    Srem b"SREM" "srem" -3 Write First "1.0.0" Set "Removes members from a set." [FAST];
    Sscan b"SSCAN" "sscan" -3 Read First "2.8.0" Set "Lists a set, page by page.";
    Strlen b"STRLEN" "strlen" 2 Read First "2.2.0" String "Returns the length of a value." [FAST PROBES];
    Sunion b"SUNION" "sunion" -2 Read All "1.0.0" Set "Lists the members of several sets.";
    Sunionstore b"SUNIONSTORE" "sunionstore" -3 Write All "1.0.0" Set "Stores the members of several sets." [DENYOOM];
    Time b"TIME" "time" 1 Local None "2.6.0" Server "Returns this node's time." [LOADING STALE FAST NONDETERMINISTIC];
    Touch b"TOUCH" "touch" -2 Read All "3.2.1" Generic "Counts those of the keys that exist, as a use of them." [FAST MULTI_SHARD AGG_SUM];
    Ttl b"TTL" "ttl" 2 Read First "1.0.0" Generic "Returns a key's time to live in seconds." [FAST NONDETERMINISTIC];
    Type b"TYPE" "type" 2 Read First "1.0.0" Generic "Tells the type of a key's value." [FAST PROBES];
    Unlink b"UNLINK" "unlink" -2 Write All "4.0.0" Generic "Deletes keys." [FAST DELETES MULTI_SHARD AGG_SUM];
    Unwatch b"UNWATCH" "unwatch" 1 Local None "2.2.0" Transactions "Cancels WATCH." [NOSCRIPT LOADING STALE FAST ALLOW_BUSY];
    Watch b"WATCH" "watch" -2 Read All "2.2.0" Transactions "Makes the next transaction abort if a key changes." [NOSCRIPT LOADING STALE FAST ALLOW_BUSY NO_CLASS PROBES];
    Xack b"XACK" "xack" -4 Write First "5.0.0" Stream "Acknowledges entries for a group." [FAST];
    Xadd b"XADD" "xadd" -5 Write First "5.0.0" Stream "Appends an entry to a stream." [DENYOOM FAST];
    Xautoclaim b"XAUTOCLAIM" "xautoclaim" -6 Write First "6.2.0" Stream "Gives a consumer the entries that others have left idle." [FAST];
    Xclaim b"XCLAIM" "xclaim" -6 Write First "5.0.0" Stream "Gives a consumer these pending entries." [FAST];
    Xdel b"XDEL" "xdel" -3 Write First "5.0.0" Stream "Deletes entries of a stream." [FAST];
    Xgroup b"XGROUP" "xgroup" -2 Write Second "5.0.0" Stream "Manages the groups of a stream, and their consumers.";
    Xinfo b"XINFO" "xinfo" -2 Read Second "5.0.0" Stream "Describes a stream, its groups or their consumers.";
    Xlen b"XLEN" "xlen" 2 Read First "5.0.0" Stream "Counts the entries of a stream." [FAST];
    Xpending b"XPENDING" "xpending" -3 Read First "5.0.0" Stream "Lists what a group has not acknowledged.";
    Xrange b"XRANGE" "xrange" -4 Read First "5.0.0" Stream "Reads a part of a stream.";
    Xread b"XREAD" "xread" -4 Read Streams "5.0.0" Stream "Reads the later entries of streams, and may wait for them." [BLOCKING MOVABLEKEYS];
    Xreadgroup b"XREADGROUP" "xreadgroup" -7 Write Streams "5.0.0" Stream "Delivers entries to a consumer of a group, and may wait for them." [BLOCKING MOVABLEKEYS];
    Xrevrange b"XREVRANGE" "xrevrange" -4 Read First "5.0.0" Stream "Reads a part of a stream backwards.";
    Xsetid b"XSETID" "xsetid" -3 Write First "5.0.0" Stream "Sets the last id of a stream." [DENYOOM FAST];
    Xtrim b"XTRIM" "xtrim" -4 Write First "5.0.0" Stream "Removes the oldest entries of a stream.";
    Zadd b"ZADD" "zadd" -4 Write First "1.2.0" SortedSet "Adds members to a sorted set, or changes their scores." [DENYOOM FAST];
    Zcard b"ZCARD" "zcard" 2 Read First "1.2.0" SortedSet "Counts the members of a sorted set." [FAST];
    Zcount b"ZCOUNT" "zcount" 4 Read First "2.0.0" SortedSet "Counts the members between two scores." [FAST];
    Zdiff b"ZDIFF" "zdiff" -3 Read CountedFirst "6.2.0" SortedSet "Lists the members of a sorted set that others lack." [MOVABLEKEYS];
    Zdiffstore b"ZDIFFSTORE" "zdiffstore" -4 Write FirstAndCounted "6.2.0" SortedSet "Stores the members of a sorted set that others lack." [DENYOOM MOVABLEKEYS];
    Zincrby b"ZINCRBY" "zincrby" 4 Write First "1.2.0" SortedSet "Adds to a member's score." [DENYOOM FAST];
    Zinter b"ZINTER" "zinter" -3 Read CountedFirst "6.2.0" SortedSet "Lists the members that sorted sets share." [MOVABLEKEYS];
    Zintercard b"ZINTERCARD" "zintercard" -3 Read CountedFirst "7.0.0" SortedSet "Counts the members that sorted sets share." [MOVABLEKEYS];
    Zinterstore b"ZINTERSTORE" "zinterstore" -4 Write FirstAndCounted "2.0.0" SortedSet "Stores the members that sorted sets share." [DENYOOM MOVABLEKEYS];
    Zlexcount b"ZLEXCOUNT" "zlexcount" 4 Read First "2.8.9" SortedSet "Counts the members between two strings." [FAST];
    Zmpop b"ZMPOP" "zmpop" -4 Write CountedFirst "7.0.0" SortedSet "Takes members of the first of several sorted sets." [MOVABLEKEYS];
    Zmscore b"ZMSCORE" "zmscore" -3 Read First "6.2.0" SortedSet "Reads several scores." [FAST];
    Zpopmax b"ZPOPMAX" "zpopmax" -2 Write First "5.0.0" SortedSet "Takes the members with the highest scores." [FAST];
    Zpopmin b"ZPOPMIN" "zpopmin" -2 Write First "5.0.0" SortedSet "Takes the members with the lowest scores." [FAST];
    Zrandmember b"ZRANDMEMBER" "zrandmember" -2 Read First "6.2.0" SortedSet "Draws members of a sorted set.";
    Zrange b"ZRANGE" "zrange" -4 Read First "1.2.0" SortedSet "Reads a part of a sorted set.";
    Zrangebylex b"ZRANGEBYLEX" "zrangebylex" -4 Read First "2.8.9" SortedSet "Reads the members between two strings.";
    Zrangebyscore b"ZRANGEBYSCORE" "zrangebyscore" -4 Read First "1.0.5" SortedSet "Reads the members between two scores.";
    Zrangestore b"ZRANGESTORE" "zrangestore" -5 Write Two "6.2.0" SortedSet "Stores a part of a sorted set." [DENYOOM];
    Zrank b"ZRANK" "zrank" 3 Read First "2.0.0" SortedSet "Counts the members before a member." [FAST];
    Zrem b"ZREM" "zrem" -3 Write First "1.2.0" SortedSet "Removes members from a sorted set." [FAST];
    Zremrangebylex b"ZREMRANGEBYLEX" "zremrangebylex" 4 Write First "2.8.9" SortedSet "Removes the members between two strings.";
    Zremrangebyrank b"ZREMRANGEBYRANK" "zremrangebyrank" 4 Write First "2.0.0" SortedSet "Removes the members between two ranks.";
    Zremrangebyscore b"ZREMRANGEBYSCORE" "zremrangebyscore" 4 Write First "1.2.0" SortedSet "Removes the members between two scores.";
    Zrevrange b"ZREVRANGE" "zrevrange" -4 Read First "1.2.0" SortedSet "Reads a part of a sorted set backwards.";
    Zrevrangebylex b"ZREVRANGEBYLEX" "zrevrangebylex" -4 Read First "2.8.9" SortedSet "Reads the members between two strings backwards.";
    Zrevrangebyscore b"ZREVRANGEBYSCORE" "zrevrangebyscore" -4 Read First "2.2.0" SortedSet "Reads the members between two scores backwards.";
    Zrevrank b"ZREVRANK" "zrevrank" 3 Read First "2.0.0" SortedSet "Counts the members after a member." [FAST];
    Zscan b"ZSCAN" "zscan" -3 Read First "2.8.0" SortedSet "Lists a sorted set, page by page.";
    Zscore b"ZSCORE" "zscore" 3 Read First "1.2.0" SortedSet "Reads a score." [FAST];
    Zunion b"ZUNION" "zunion" -3 Read CountedFirst "6.2.0" SortedSet "Lists the members of several sorted sets." [MOVABLEKEYS];
    Zunionstore b"ZUNIONSTORE" "zunionstore" -4 Write FirstAndCounted "2.0.0" SortedSet "Stores the members of several sorted sets." [DENYOOM MOVABLEKEYS];
}
