//! Lua scripts: compared with Redis, and kept in their sandbox.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use peer_ring_testkit::redis::Redis;
use peer_ring_testkit::servers::is_there;
use peer_ring_testkit::servers::redis::RealRedis;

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
        "return cjson.encode({1, 'a/\"b\"\\n', {x = true}, {}, 0.1, cjson.null})",
        "local it = cjson.decode('{\"a\": [1, 2.5, null, \"\\\\u00e4\"]}').a return {#it, it[3] == cjson.null, it[4]}",
        "return {string.match('user:17:x', '^(%a+):(%d+):(.*)$')}",
        "return {('a,b,c'):gsub('[^,]+', string.upper), ('x'):rep(3), string.format('%5.1f', 2.25)}",
        "local t = {3, 1} table.insert(t, 1, 2) table.sort(t) return table.concat(t, '-') .. math.max(1, 2)",
        "return {{double = 1.5}, {double = 2}, {map = {a = 1}}, {set = {b = true}}, {big_number = '12'}}",
        "return {cjson.encode({0.1 + 0.2, 2 ^ 60, [5] = 1}), (pcall(cjson.encode, {[1001] = 1}))}",
        "return #string.match(' ' .. ('a'):rep(5000) .. ' ', '^%s*(.-)%s*$')",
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
        ("return ('a'):rep(10000):find('^a*a*a*a*$')", "may take too long"),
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
