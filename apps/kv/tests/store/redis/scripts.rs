//! Lua scripts: compared with Redis, and kept in their sandbox.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use peer_ring_kv::Consistency;
use peer_ring_testkit::redis::Redis;
use peer_ring_testkit::servers::is_there;
use peer_ring_testkit::servers::redis::RealRedis;

use super::atomic::cramped;
use super::changes::world;
use crate::world::World;

fn eval(client: &mut Redis, command: &str, script: &str) -> String {
    client.ask_bytes(&[command, script, "2", "{t}a", "{t}b", "7", "text"].map(str::as_bytes))
}

#[test]
fn scripts_get_the_replies_of_redis() {
    if !is_there("redis-server") {
        return;
    }
    let scripts = [
        "return {KEYS[1], ARGV[2], #KEYS, #ARGV, 3.99, -3.99, true, false, {1, {2}}, nil, 5}",
        "return redis.call('SET', KEYS[1], ARGV[1], 'PX', 100000)",
        "return {redis.call('INCRBY', KEYS[1], 3), redis.call('get', KEYS[1]), redis.call('GET', KEYS[2])}",
        "return {type(redis.call('GET', KEYS[2])), redis.call('SET', KEYS[2], 1.5).ok, redis.call('MGET', unpack(KEYS))}",
        "return redis.pcall('INCR', KEYS[2])",
        "return redis.pcall('INCR', KEYS[2]).err",
        "return select(2, pcall(redis.call, 'INCR', KEYS[2]))",
        "return redis.call('DEL', '{t}undeclared', KEYS[2])",
        "return redis.error_reply('MINE went wrong')",
        "return redis.status_reply('FINE')",
        "return redis.sha1hex('')",
        "return #redis.call('TIME')",
        "local has = {} for name in pairs(cjson) do has[name] = true end return {has.encode, type(cjson), type(cjson.null)}",
        "return {rawget(string, 'len')('ab'), type(next(math)), rawget({5}, 1), (next({6}))}",
        "return cjson.encode({1, 'a/\"b\"\\n', {x = true}, {}, 0.1, cjson.null})",
        "local it = cjson.decode('{\"a\": [1, 2.5, null, \"\\\\u00e4\"]}').a return {#it, it[3] == cjson.null, it[4]}",
        "return {string.match('user:17:x', '^(%a+):(%d+):(.*)$')}",
        "return {('a,b,c'):gsub('[^,]+', string.upper), ('x'):rep(3), string.format('%5.1f', 2.25)}",
        "local t = {3, 1} table.insert(t, 1, 2) table.sort(t) return table.concat(t, '-') .. math.max(1, 2)",
        "return {{double = 1.5}, {double = 2}, {map = {a = 1}}, {set = {b = true}}, {big_number = '12'}}",
        "return {cjson.encode({0.1 + 0.2, 2 ^ 60, [5] = 1}), (pcall(cjson.encode, {[1001] = 1}))}",
        "return #string.match(' ' .. ('a'):rep(5000) .. ' ', '^%s*(.-)%s*$')",
        "return #string.match(' ' .. ('word '):rep(4000), '^%s*(.-)%s*$')",
        "return {select(3, string.match('a:' .. ('b'):rep(20000) .. ':c', '(.*):(.*):(.*)'))}",
        "#!lua flags=no-writes,allow-oom\nreturn {type(redis.pcall('DEL', KEYS[1]).err), redis.call('GET', KEYS[1])}",
        "#!python\nreturn 1",
        "#!lua flags=other\nreturn 1",
        "#!lua other\nreturn 1",
        "return {xpcall(function() error('x', 0) end, function(it) return it .. '!' end)}",
    ];
    let (world, real) = (World::alone(), RealRedis::start());
    let (mut ours, mut theirs) = (Redis::to(world.redis[0]), Redis::to(real.address));
    for script in scripts {
        assert_eq!(eval(&mut ours, "EVAL", script), eval(&mut theirs, "EVAL", script), "{script}");
    }
    let one = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db";
    let lines = format!(
        "EVALSHA {one} 0|SCRIPT EXISTS {one}|LOAD|EVALSHA_RO {one} 0|SCRIPT EXISTS {one} x|MULTI|\
        EVALSHA {one} 1 k|INCR k|EXEC|SCRIPT FLUSH|EVALSHA {one} 0|EVAL x -1|EVAL x 2 a|EVAL x y|SCRIPT FOO|SCRIPT KILL"
    );
    for line in lines.split('|') {
        let ask = |client: &mut Redis| match line {
            "LOAD" => client.ask_bytes(&[b"SCRIPT", b"LOAD", b"return 1"]),
            line => client.ask(line),
        };
        assert_eq!(ask(&mut ours), ask(&mut theirs), "{line}");
    }
}

#[test]
fn the_first_random_number_differs_between_runs_and_between_seeds() {
    let world = World::alone();
    let mut client = Redis::to(world.redis[0]);
    for script in ["", "math.randomseed(redis.call('INCR', KEYS[1]))"] {
        let script = format!("{script} return math.random(4)");
        let drawn: BTreeSet<_> = (0..100).map(|_| eval(&mut client, "EVAL", &script)).collect();
        assert_eq!(Vec::from_iter(drawn), [":1", ":2", ":3", ":4"], "{script}");
    }
}

#[test]
fn a_script_that_goes_too_far_gets_an_error_and_the_node_serves_on() {
    let (steps, missing) = ("5000000 steps", "nonexistent global variable");
    let scripts = [
        ("while true do end", steps),
        ("while true do pcall(function() while true do end end) end", steps),
        ("xpcall(function() while true do end end, function() while true do end end)", steps),
        ("while true do redis.pcall('PING') end", steps),
        ("return ('a'):rep(10000):find('.-.-.-.-.-x')", "may take too long"),
        ("return ('a'):rep(40):match(('a?'):rep(40) .. ('a'):rep(40))", "may take too long"),
        ("return ('a'):rep(10000):find('^a*a*a*a*b')", "may take too long"),
        ("while true do (' '):rep(2000):find('%s*x') end", steps),
        ("table.insert({}, -2 ^ 31, 1)", "out of bounds"),
        ("return ('x'):rep(2 ^ 30)", "stopped"),
        ("local it = 'x' while true do it = it .. it end", "stopped"),
        ("return string.format('%s', ('x'):rep(2 ^ 28))", "stopped"),
        ("local function f() return 1 + f() end return f()", "stack overflow"),
        ("local t = {} t[1] = t return t", "nested too deeply"),
        ("local t = {} t[1] = t return cjson.encode(t)", "nested"),
        ("return io.open('file')", missing),
        ("return os.time()", missing),
        ("return dofile('file')", missing),
        ("return loadfile('file')", missing),
        ("return require('os')", missing),
        ("return loadstring('return 1')", missing),
        ("\x1bLua", "must be text"),
        ("return (", "Error compiling"),
        ("left = 1", "readonly"),
        ("string.len = nil", "readonly"),
        ("select(2, pairs(string)).len = nil", "readonly"),
        ("for _ in pairs(nil) do end", "user_script:1: bad argument #1 to 'pairs'"),
        ("return type()", "value expected"),
        ("next(1) return 1", "user_script:1: bad argument #1 to 'next'"),
        ("return redis.call('GET', 'other')", "-CROSSSLOT"),
        ("return redis.call('SCAN', 0)", "not allowed"),
        ("return redis.call('GET', {})", "strings or integers"),
    ];
    let world = World::alone();
    let mut client = Redis::to(world.redis[0]);
    for (script, wanted) in scripts {
        let (start, told) = (Instant::now(), eval(&mut client, "EVAL", script));
        assert!(told.starts_with('-') && told.contains(wanted), "{script}: {told}");
        assert!(start.elapsed() < Duration::from_secs(5), "{script}");
        assert_eq!(eval(&mut client, "EVAL", "return ARGV[1]"), "7", "after {script}");
    }
    for words in ["'DEL', k", "'GETDEL', k", "'GETEX', k, 'EX', 1", "'PERSIST', k", "'INCR', k"] {
        let script = format!("local k = KEYS[1] return redis.call({words})");
        assert!(eval(&mut client, "EVAL_RO", &script).contains("read-only"), "{words}");
    }
    assert_eq!(eval(&mut client, "EVAL", "rawset(_G, 'left', 1) return left"), ":1");
    assert!(eval(&mut client, "EVAL", "return left").contains(missing));
}

/// Replaces a string, and makes a list.
const WRITES: &str = "redis.call('SET', KEYS[1], 'new') redis.call('RPUSH', KEYS[2], 'new')";

#[test]
fn a_script_that_is_stopped_writes_nothing_and_cannot_catch_that() {
    let world = cramped();
    let mut client = Redis::to(world.redis[0]);
    client.ask("SET {t}a old");
    for (excess, wanted) in [
        ("while true do end", "steps"),
        ("local it = ('x'):rep(2 ^ 27 + 1)", "stopped"),
        (
            "local it, all = ('x'):rep(2 ^ 23), {} for at = 1, 20 do all[at] = it .. at end",
            "stopped",
        ),
        ("redis.call('GET', 'foreign')", "-CROSSSLOT"),
        ("redis.pcall('SET', 'foreign', 1)", "-CROSSSLOT"),
        ("redis.pcall('KEYS', '*')", "-CROSSSLOT"),
        ("redis.pcall('SETRANGE', KEYS[1], 1000, 'x')", "-TOOLARGE"),
        ("for at = 1, 1001 do redis.pcall('PUBLISH', 'topic', at) end", "-TOOLARGE"),
        ("cjson.encode(('x'):rep(2 ^ 22 + 1))", "cjson takes at most"),
        ("cjson.decode(('['):rep(128) .. (']'):rep(128))", "at most 127 deep"),
        ("cmsgpack.unpack(string.char(145):rep(130) .. 'a')", "at most 128 deep"),
        ("string.find(('a'):rep(10000), '.-.-.-.-x')", "may take too long"),
    ] {
        for form in ["@", "pcall(function() @ end)", "xpcall(function() @ end, function() end)"] {
            let script = format!("{WRITES} {} return 1", form.replace('@', excess));
            let told = eval(&mut client, "EVAL", &script);
            assert!(told.starts_with('-') && told.contains(wanted), "{script}: {told}");
            assert_eq!([client.ask("GET {t}a"), client.ask("DBSIZE")], ["old", ":1"], "{script}");
        }
    }
}

#[test]
fn a_script_that_fails_for_what_only_redis_has_writes_nothing() {
    let world = cramped();
    let mut client = Redis::to(world.redis[0]);
    for end in [
        "redis.call('NOSUCH')",
        "bit.band(1, 1)",
        "return ('x'):rep(5000)",
        "cjson.encode_sparse_array(true)",
        "cmsgpack.unpack_one('a')",
        "string.gfind('a', 'a')",
        "rawget(cjson, 'encode_sparse_array')(true)",
        "cjson.decode(string.char(34, 255, 34))",
        "cjson.decode(string.char(34, 9, 34))",
        "cjson.decode('[1e999]')",
        "cjson.decode('[01]')",
        "cjson.decode('[NaN]')",
        "cjson.decode('[Infinity]')",
        "cjson.decode('[0x10]')",
        "cjson.decode('[+1]')",
        "cjson.decode('1.')",
        "cjson.decode('[1]' .. string.char(0))",
    ] {
        assert!(eval(&mut client, "EVAL", &format!("{WRITES} {end}")).starts_with('-'), "{end}");
        assert_eq!(client.ask("DBSIZE"), ":0", "{end}");
    }
    assert_eq!(eval(&mut client, "EVAL", &format!("redis.pcall('NOSUCH') {WRITES}")), "nil");
    assert_eq!(client.ask("DBSIZE"), ":2");
}

#[test]
fn a_script_keeps_what_it_wrote_before_an_error_of_its_own() {
    let world = World::alone();
    let mut client = Redis::to(world.redis[0]);
    for end in [
        "error('no')",
        "return {err = 'NO'}",
        "redis.call('INCR', KEYS[2])",
        "return x",
        "cjson.decode('{bad')",
        "cmsgpack.unpack(string.char(145))",
        "string.nosuch('a')",
        "pairs(cjson.null)",
    ] {
        assert!(eval(&mut client, "EVAL", &format!("{WRITES} {end}")).starts_with('-'), "{end}");
        assert_eq!(client.ask("DEL {t}a {t}b"), ":2", "{end}");
    }
}

#[test]
fn a_script_that_is_stopped_aborts_its_transaction() {
    let world = World::alone();
    let mut client = Redis::to(world.redis[0]);
    client.ask("MULTI");
    client.ask("SET {t}before 1");
    eval(&mut client, "EVAL", "while true do end");
    client.ask("SET {t}after 1");
    assert!(client.ask("EXEC").starts_with("-EXECABORT"));
    assert_eq!(client.ask("DBSIZE"), ":0");
}

#[test]
fn keys_lists_all_of_the_hash_tag_as_the_script_has_left_it() {
    let world = World::alone();
    let mut client = Redis::to(world.redis[0]);
    client.ask("MSET {t}kept 1 {t}deleted 1 x{t}y 1 {other}a 1");
    let script =
        format!("{WRITES} redis.call('DEL', '{{t}}deleted') return redis.call('KEYS', '{{t}}*')");
    assert_eq!(eval(&mut client, "EVAL", &script), "[{t}a {t}b {t}kept]");
    for (pattern, wanted) in [("x{t}?", "[x{t}y]"), ("{t}[ab]", "[{t}a {t}b]"), ("t", "[]")] {
        let script = format!("return redis.call('KEYS', '{pattern}')");
        assert_eq!(eval(&mut client, "EVAL_RO", &script), wanted, "{pattern}");
    }
}

#[test]
fn keys_stops_a_script_where_it_could_miss_some() {
    let keys = |world: &World, pattern: &str| {
        let script = format!("return {{pcall(redis.pcall, 'KEYS', '{pattern}')}}");
        eval(&mut Redis::to(world.redis[0]), "EVAL", &script)
    };
    let agreed = World::alone();
    for pattern in ["*", "t*", "*{t}a", "?{t}a", "{t*", "{[t]}a", "{}{t}*", "{other}*"] {
        assert!(keys(&agreed, pattern).starts_with("-CROSSSLOT KEYS in a script"), "{pattern}");
    }
    assert!(keys(&world(1, Consistency::Quorum), "{t}*").ends_with("a namespace that is agreed"));
}

#[test]
fn texts_are_decoded_down_to_the_stated_depth() {
    let world = World::alone();
    let mut client = Redis::to(world.redis[0]);
    for decoded in [
        "cjson.decode(('['):rep(127) .. (']'):rep(127))",
        "cmsgpack.unpack(string.char(145):rep(128) .. cmsgpack.pack('text'))",
    ] {
        assert_eq!(eval(&mut client, "EVAL", &format!("return type({decoded})")), "table");
    }
}

#[test]
fn cjson_decodes_each_float_to_the_nearest_number() {
    let world = World::alone();
    let mut client = Redis::to(world.redis[0]);
    // Floats of every magnitude, with all their digits.
    let floats = (1..2_000_u64).map(|at| f64::from_bits(at.wrapping_mul(0x9e37_79b9_7f4a_7c15)));
    for float in floats.filter(|it| it.is_finite()) {
        let script = format!("return string.format('%.17e', cjson.decode('[{float:e}]')[1])");
        assert_eq!(eval(&mut client, "EVAL", &script).parse(), Ok(float));
    }
}

#[test]
fn a_script_takes_ten_thousand_keys_and_as_many_arguments() {
    let world = World::alone();
    let words: Vec<_> = (0..20_000).map(|at| format!("{{t}}{at}")).collect();
    let head = ["EVAL", "return {#KEYS, #ARGV, KEYS[#KEYS], ARGV[#ARGV]}", "10000"];
    let words = head.into_iter().chain(words.iter().map(String::as_str));
    let told = Redis::to(world.redis[0]).ask_bytes(&words.map(str::as_bytes).collect::<Vec<_>>());
    assert_eq!(told, "[:10000 :10000 {t}9999 {t}19999]");
}

#[test]
fn a_script_pays_for_its_arguments_before_it_runs() {
    let world = World::alone();
    let words = ["EVAL", "return 1", "0"].into_iter().chain(std::iter::repeat_n("a", 250_000));
    let told = Redis::to(world.redis[0]).ask_bytes(&words.map(str::as_bytes).collect::<Vec<_>>());
    assert!(told.starts_with("-TOOLARGE"), "{told}");
}
