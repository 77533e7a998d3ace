//! The commands on collections, compared with those of a real Redis: byte for byte, in both protocols.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};

use peer_ring_kv::Consistency;
use peer_ring_testkit::redis::request;
use peer_ring_testkit::servers::is_there;
use peer_ring_testkit::servers::redis::RealRedis;
use proptest::prelude::*;
use proptest::test_runner::{RngAlgorithm, TestRng};

use super::changes::world;

/// In a form, `K` is a key of its family, `M` a member, `N` a number, `S` a score, `R` and `B` the ends of a range by
/// score and by bytes, and `I` an id. `*` before a form makes it more likely.
const LISTS: &str = "*LPUSH K M M|*RPUSH K M M M|LPUSHX K M|RPUSHX K M|LPOP K|RPOP K|LPOP K N|RPOP K N|LLEN K|\
    LINDEX K N|LSET K N M|LRANGE K N N|LRANGE K 0 -1|LTRIM K N N|LREM K N M|LINSERT K BEFORE M M|LINSERT K AFTER M M|\
    LPOS K M|LPOS K M RANK N|LPOS K M COUNT N MAXLEN N|LPOS K M RANK N COUNT N|LMOVE K K LEFT RIGHT|\
    LMOVE K K RIGHT RIGHT|RPOPLPUSH K K|LMPOP 2 K K LEFT|LMPOP N K RIGHT COUNT N|BLPOP K K 0.001|BRPOP K 0.001|\
    BLMOVE K K LEFT LEFT 0.001|BRPOPLPUSH K K 0.001|BLMPOP 0.001 2 K K RIGHT COUNT N";
const HASHES: &str = "*HSET K M M M N|HMSET K M M|HSETNX K M M|HGET K M|HMGET K M M|HDEL K M M|HLEN K|HEXISTS K M|\
    HSTRLEN K M|HGETALL K|HKEYS K|HVALS K|HINCRBY K M N|HINCRBYFLOAT K float S|HSCAN K 0 COUNT 9999|\
    HSCAN K 0 MATCH a* COUNT 9999|HRANDFIELD K 9999|HRANDFIELD K 9999 WITHVALUES|HRANDFIELD K 0|HRANDFIELD none";
const SETS: &str = "*SADD K M M M|SREM K M M|SCARD K|SISMEMBER K M|SMISMEMBER K M M|SMEMBERS K|SMOVE K K M|SPOP K 0|\
    SPOP {t}s2 9999|SPOP none|SRANDMEMBER K 9999|SRANDMEMBER none|SSCAN K 0 COUNT 9999|SINTER K K|SUNION K K|SDIFF K K|\
    SINTERSTORE {t}s2 K K|SUNIONSTORE K K K|SDIFFSTORE {t}s2 K K|SINTERCARD 2 K K|SINTERCARD 1 K LIMIT N";
const SORTED: &str = "*ZADD K S M S M|ZADD K NX S M|ZADD K XX CH S M|ZADD K GT CH S M|ZADD K LT S M|ZADD K INCR S M|\
    ZADD K XX GT INCR S M|ZINCRBY K S M|ZREM K M M|ZCARD K|ZSCORE K M|ZMSCORE K M M|ZRANK K M|ZREVRANK K M|\
    ZCOUNT K R R|ZRANGE K N N|ZRANGE K 0 -1 WITHSCORES|ZRANGE K N N REV|ZRANGE K R R BYSCORE LIMIT N N|\
    ZRANGE K R R BYSCORE REV WITHSCORES|ZREVRANGE K N N WITHSCORES|ZRANGEBYSCORE K R R WITHSCORES|\
    ZREVRANGEBYSCORE K R R LIMIT N N|ZRANGESTORE {t}z2 K N N|ZREMRANGEBYRANK K N N|ZREMRANGEBYSCORE K R R|ZPOPMIN K|\
    ZPOPMAX K N|ZMPOP 2 K K MIN|ZMPOP 1 K MAX COUNT N|BZPOPMIN K K 0.001|BZPOPMAX K 0.001|BZMPOP 0.001 1 K MIN COUNT 2|\
    ZSCAN K 0 COUNT 9999|ZRANDMEMBER K 9999 WITHSCORES|ZUNION 2 K K WITHSCORES|ZINTER 2 K K WEIGHTS N 2 WITHSCORES|\
    ZDIFF 2 K K WITHSCORES|ZUNIONSTORE {t}z2 2 K K AGGREGATE MAX|ZINTERSTORE {t}z2 2 K K AGGREGATE MIN|\
    ZDIFFSTORE {t}z2 N K K|ZINTERCARD 2 K K LIMIT N|*ZADD {t}lex 0 M 0 M|ZLEXCOUNT {t}lex B B|ZRANGEBYLEX {t}lex B B|\
    ZREVRANGEBYLEX {t}lex B B LIMIT N N|ZRANGE {t}lex B B BYLEX REV|ZREMRANGEBYLEX {t}lex B B";
const STREAMS: &str = "*XADD K 9-* M M|XADD K I M M|XADD K MAXLEN N 9-* M M|XADD K NOMKSTREAM MINID I 9-* M M M M|XLEN K|\
    XRANGE K - +|XRANGE K I I COUNT N|XREVRANGE K + I COUNT N|XRANGE K (9-2 (9-9|XDEL K I I|XTRIM K MAXLEN = N|\
    XTRIM K MINID I|XSETID K I|XSETID K I ENTRIESADDED N MAXDELETEDID I|XREAD COUNT N STREAMS K K I I|\
    XREAD BLOCK 1 STREAMS K $|*XGROUP CREATE K G I|XGROUP CREATE K G $ MKSTREAM|XGROUP SETID K G I ENTRIESREAD N|\
    XGROUP DESTROY K G|XGROUP CREATECONSUMER K G C|XGROUP DELCONSUMER K G C|*XREADGROUP GROUP G C COUNT N STREAMS K >|\
    XREADGROUP GROUP G C NOACK COUNT 1 STREAMS K K > >|XREADGROUP GROUP G C COUNT N STREAMS K I|XACK K G I I|XPENDING K G|\
    XPENDING K G - + N|XPENDING K G IDLE 0 I + 99 C|XPENDING K G IDLE 999999 - + 9|XCLAIM K G C 0 I I|\
    XCLAIM K G C 0 I JUSTID RETRYCOUNT N|XCLAIM K G C 0 I FORCE LASTID I|XCLAIM K G C 999999 I|XAUTOCLAIM K G C 0 I COUNT N|\
    XAUTOCLAIM K G C 0 - JUSTID|XINFO STREAM K|XINFO STREAM K FULL COUNT N|XINFO GROUPS K|XINFO CONSUMERS K G";
/// What is done to keys of any type.
const ANY: &str = "TYPE K|EXISTS K|GET K|MGET K K|SET K M NX|STRLEN K|INCR K|GETDEL K|SET K M GET|RENAME K K|COPY K K REPLACE|\
    EXPIREAT K 33333333333|EXPIRETIME K|PERSIST K|DEL K";

/// Requests that are wrong in some way, on a key of each type.
const ODD: &str = "RPUSH l a|HSET h a b|SADD s a|ZADD z 1 a|XADD x 1-1 a b|XGROUP CREATE x g 0|LPOP l 1 2|LPOP l x|LINDEX l x|\
    LINDEX none x|LSET none 0 a|LINSERT l NEAR a b|LPOS l a RANK|LPOS l a FOO 1|LMOVE l l UP LEFT|LMPOP 0 l LEFT|\
    LMPOP 1 l LEFT COUNT 1 COUNT 1|LMPOP 1 l UP|LMPOP 9 l LEFT|BLPOP l x|BLPOP l -1|BLMPOP x 1 l LEFT|BLMOVE l l LEFT LEFT x|\
    HSET h a|HSET h a b c|HMSET h a b c|HINCRBY h a 1|HINCRBY h n 9223372036854775807|HINCRBY h n 1|HINCRBYFLOAT h a 1|\
    HINCRBYFLOAT h n x|HINCRBYFLOAT h n inf|HSCAN h x|HSCAN h 0 COUNT 0|HSCAN h 0 FOO|HSCAN none 0 FOO|HRANDFIELD h 1 FOO|\
    HRANDFIELD h x|SPOP s 1 2|SPOP s -1|SRANDMEMBER s 1 2|SRANDMEMBER s -3|SRANDMEMBER s|SINTERCARD 0 s|SINTERCARD 2 s|\
    SINTERCARD 1 s FOO|ZADD z 1|ZADD z NX 1|ZADD z x a|ZADD z nan a|ZADD z 1e999 a|ZADD z NX XX 1 a|ZADD z GT LT 1 a|\
    ZADD z NX GT 1 a|ZADD z INCR 1 a 2 b|ZINCRBY z x a|ZRANGE z a b|ZRANGE z 0 1 LIMIT 0 1|ZRANGE z - + BYLEX WITHSCORES|\
    ZRANGE z 0 1 FOO|ZRANGEBYSCORE z x 1|ZRANGEBYSCORE z 0 1 LIMIT 0|ZRANGEBYLEX z a b|ZREVRANGE z 0 1 BYSCORE|\
    ZRANGESTORE z z 0 1 WITHSCORES|ZPOPMIN z 1 2|ZPOPMIN z -1|ZUNION 0 z|ZUNION 2 z|ZUNION 1 z WEIGHTS x|ZUNION 1 z AGGREGATE x|\
    ZUNIONSTORE z 1 z WITHSCORES|ZDIFF 1 z WEIGHTS 1|ZINTERCARD 1 z LIMIT -1|ZUNION 1 l|ZUNION 1 s WITHSCORES|ZRANDMEMBER z|\
    XADD x 1-1 a b|XADD x 0-0 a b|XADD x x a b|XADD x 2-0 a|XADD x 2-0 a b c|XADD x MAXLEN -1 * a b|XADD x MAXLEN x * a b|\
    XADD x MAXLEN 1 MINID 1 * a b|XADD x MAXLEN 1 LIMIT 1 * a b|XADD x LIMIT 1 * a b|XADD y 0-* a b|\
    XADD y 18446744073709551615-18446744073709551615 a b|XADD y * a b|XTRIM x FOO 1|XTRIM x MAXLEN ~ 1 LIMIT -1|\
    XTRIM y MAXLEN ~ 1|XTRIM y MAXLEN ~ 0|XRANGE x x +|XRANGE x (- +|XRANGE x - (0-0|XRANGE x - + FOO|XDEL x x|XDEL none x|\
    XREAD STREAMS x|XREAD STREAMS x x 0|XREAD COUNT 1 x 0|XREAD BLOCK x STREAMS x 0|XREAD BLOCK -1 STREAMS x 0|\
    XREAD STREAMS x >|XREAD NOACK STREAMS x 0|XREAD GROUP g c STREAMS x 0|XREADGROUP COUNT 1 COUNT 1 STREAMS x >|\
    XREADGROUP GROUP g c STREAMS x $|XREADGROUP GROUP g c STREAMS x x >|XGROUP FOO|XGROUP CREATE x|XGROUP CREATE x h x|\
    XGROUP CREATE x h 0 FOO|XGROUP CREATE none g 0|XGROUP SETID x g 0 ENTRIESREAD -2|XGROUP DESTROY x g h|XINFO FOO|\
    XINFO STREAM|XINFO STREAM none|XINFO STREAM x FOO|XINFO CONSUMERS x none|XACK x g x|XACK x none x|XPENDING x g -|\
    XPENDING x g IDLE 1 - +|XPENDING x g - + x|XCLAIM x g c x 1-1|XCLAIM x g c 0 1-1 FOO|XCLAIM x g c 0 1-1 IDLE x|\
    XAUTOCLAIM x g c x 0|XAUTOCLAIM x g c 0 0 COUNT 0|XAUTOCLAIM x g c 0 0 FOO|XSETID none 1|XSETID x 5 FOO 1|\
    SCAN 0 COUNT 999 TYPE zset|SCAN 0 COUNT 999 TYPE string|SCAN 0 COUNT 999 TYPE stream|KEYS *|DBSIZE|\
    MULTI|BLPOP none 0|BLMOVE none none LEFT LEFT 0|XREAD BLOCK 0 STREAMS x $|ZSCORE z a|HGETALL none|EXEC|\
    EVAL return{redis.call('zscore','z','a'),redis.call('zrange','z',0,1,'withscores')} 1 z|\
    EVAL return{redis.call('xread','streams','x',0),redis.call('lpop','{x}',1)} 1 x|EVAL return(redis.call('publish','a','b')) 0|\
    EVAL return(cmsgpack.pack(1,-200,1.5,0.1,'a',{1,2},{a=true},nil,{})) 0|\
    EVAL return{cmsgpack.unpack(cmsgpack.pack(70000,{1,{'b'}},'c'))} 0|COMMAND GETKEYS ZUNIONSTORE a 2 b c WEIGHTS 1 2|\
    COMMAND GETKEYS XREADGROUP GROUP streams c STREAMS a b 0 0|COMMAND GETKEYS BLPOP a b 0|EVAL return(redis.call('llen',KEYS[2])) 2  l";

/// The commands whose elements come in any order.
const UNORDERED: &str = "HGETALL HKEYS HVALS HSCAN HRANDFIELD SMEMBERS SPOP SRANDMEMBER SSCAN SINTER SUNION SDIFF \
    ZSCAN ZRANDMEMBER SCAN KEYS";

struct Link(BufReader<TcpStream>);

impl Link {
    fn to(address: SocketAddr, protocol: &str) -> Self {
        let mut link = Self(BufReader::new(TcpStream::connect(address).unwrap()));
        link.ask(&format!("HELLO {protocol}"));
        link
    }

    /// The reply, with a line for each element, but without what depends on a clock or on Redis's own structures.
    fn ask(&mut self, line: &str) -> Vec<String> {
        let words: Vec<_> = line.split(' ').map(str::as_bytes).collect();
        self.0.get_mut().write_all(&request(&words)).unwrap();
        let (mut lines, mut left) = (Vec::<String>::new(), 1);
        while left > 0 {
            let mut head = String::new();
            self.0.read_line(&mut head).unwrap();
            let (mut head, count) =
                (head.trim_end().to_owned(), head[1..].trim_end().parse().unwrap_or(0));
            left += match &head[..1] {
                "*" | "~" => count,
                "%" => 2 * count,
                _ => 0,
            };
            if head.starts_with('$') && head != "$-1" {
                let mut bytes = vec![0; count + 2];
                self.0.read_exact(&mut bytes).unwrap();
                head = format!("${}", bytes[..count].escape_ascii());
            }
            let is_own = lines.last().is_some_and(|it| it.starts_with("$radix") || it == "$idle");
            let is_idle =
                line.starts_with("XPENDING") && lines.len() > 2 && lines[lines.len() - 3] == "*4";
            let is_time = head.starts_with(':')
                && (is_own || is_idle || count > 1 << 40 && line.starts_with('X'));
            lines.push(if is_time { ":".to_owned() } else { head });
            left -= 1;
        }
        if UNORDERED.split(' ').any(|name| words[0] == name.as_bytes()) {
            lines.sort();
        }
        lines
    }
}

/// A line of one of these forms. With `is_large`, collections grow to many pages.
fn draw(rng: &mut TestRng, forms: &[&str], family: &str, is_large: bool) -> String {
    let mut pick = |all: &[&str]| all[rng.next_u32() as usize % all.len()].to_owned();
    let form = pick(forms);
    let digits = ["0", "1", "2", "3", "4", "5", "6", "7", "8", "9"];
    let mut word = |word: &str| match word {
        "K" if pick(&digits) == "0" && !is_large => {
            pick(&["{t}l1", "{t}h1", "{t}s1", "{t}z1", "{t}x1", "{t}none"])
        }
        "K" => format!("{{t}}{family}{}", pick(&["1", "1", "2"])),
        "M" if is_large => {
            pick(&digits)
                + &pick(&digits)
                + &"m".repeat(pick(&["0", "200", "200", "3000"]).parse().unwrap())
        }
        "M" => pick(&["", "a", "ab", "b", "c", "7", "-1"]),
        "N" if is_large => pick(&["1", "2", "3", "-2", "-1", "-1", "40"]),
        "N" => pick(&["0", "1", "2", "3", "9", "-1", "-3", "-20"]),
        "S" => pick(&["0", "1", "1", "2", "-3", "0.5", "2.25", "1e3", "inf", "-inf"]),
        "R" => pick(&["-inf", "+inf", "0", "1", "(1", "2", "(2.25", "1000", "(inf"]),
        "B" => pick(&["-", "+", "[a", "(a", "[b", "(5", "[", "(c"]),
        "I" if is_large => format!("9-{}{}", pick(&digits), pick(&digits)),
        "I" => pick(&["0", "8", "9", "9-1", "9-2", "9-3", "9-4", "9-6", "9-9"]),
        "G" => pick(&["g", "g", "gg"]),
        "C" => pick(&["c", "cc"]),
        word => word.to_owned(),
    };
    form.split(' ').map(&mut word).collect::<Vec<_>>().join(" ")
}

#[test]
fn random_commands_on_collections_get_the_replies_of_redis() {
    if !is_there("redis-server") {
        return;
    }
    let mut rng = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    for (consistency, protocol) in [(Consistency::Agreed, "2"), (Consistency::Quorum, "3")] {
        let (world, real) = (world(1, consistency), RealRedis::start());
        let mut links = [world.redis[0], real.address].map(|it| Link::to(it, protocol));
        for round in 0..40 {
            let (family, own) =
                [("l", LISTS), ("h", HASHES), ("s", SETS), ("z", SORTED), ("x", STREAMS)]
                    [round % 5];
            let is_large = round >= 30;
            let weigh = |form: &'static str| match form.strip_prefix('*') {
                Some(form) => vec![form; if is_large { 40 } else { 4 }],
                // Redis looks at its timeouts ten times a second.
                None if form.contains("0.001") || form.contains("BLOCK") => {
                    vec![form; usize::from(round < 5 || is_large && family != "x")]
                }
                None => vec![form; 2],
            };
            let forms: Vec<_> = own
                .split('|')
                .flat_map(weigh)
                .chain(ANY.split('|').filter(|_| round % 2 == 1))
                .collect();
            let mut lines = vec![format!("DEL {{t}}{family}1 {{t}}{family}2")];
            lines.extend((0..300).map(|_| draw(&mut rng, &forms, family, is_large)));
            for (at, line) in lines.iter().enumerate() {
                let [ours, theirs] = links.each_mut().map(|link| link.ask(line));
                assert_eq!(
                    ours,
                    theirs,
                    "{line:.200}, after {:.200?}",
                    &lines[at.saturating_sub(5)..at]
                );
            }
        }
    }
}

#[test]
fn odd_commands_on_collections_get_the_replies_of_redis() {
    if !is_there("redis-server") {
        return;
    }
    let (world, real) = (world(1, Consistency::Agreed), RealRedis::start());
    let mut links = [world.redis[0], real.address].map(|it| Link::to(it, "2"));
    let told = |line| (line, links.each_mut().map(|link| link.ask(line)));
    let lines =
        ODD.split('|').filter(|line| cfg!(feature = "scripts") || !line.starts_with("EVAL"));
    let different = lines.map(told).filter(|(_, [ours, theirs])| ours != theirs);
    let different: String = different.map(|it| format!("{it:?}\n")).collect();
    assert!(different.is_empty(), "{different}");
}

#[test]
fn every_command_on_collections_is_compared() {
    let world = world(1, Consistency::Agreed);
    let mut link = Link::to(world.redis[0], "2");
    let all = [LISTS, HASHES, SETS, SORTED, STREAMS].into_iter().flat_map(|forms| forms.split('|'));
    let name = |form: &str| {
        format!("${}", form.trim_start_matches('*').split(' ').next().unwrap().to_lowercase())
    };
    let mut known = BTreeSet::new();
    for category in ["list", "hash", "set", "sortedset", "stream"] {
        known.extend(
            link.ask(&format!("COMMAND LIST FILTERBY ACLCAT {category}")).into_iter().skip(1),
        );
    }
    assert_eq!(all.map(name).collect::<BTreeSet<_>>(), known);
}
