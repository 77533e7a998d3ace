//! Lua scripts, as `EVAL` runs them.
//!
//! A script is part of one change. It runs at the proposer, and the owners agree on its writes, so its
//! result is the same everywhere. It may be run again before that; only one run counts.
//!
//! Each thread has one Lua state. `script/sandbox.lua` decides what a script can see of it, and no
//! script leaves anything in it. A script holds up the thread, so its work and memory are limited (`budget.rs`).
//!
//! A script that meets a limit is **stopped**: it cannot catch the error, and it writes and publishes nothing.

mod budget;
mod compiled;
mod json;
mod msgpack;
mod pattern;
mod values;

use std::cell::Cell;
use std::rc::Rc;

use bytes::Bytes;
use mlua::state::{GcIncParams, GcMode};
use mlua::{
    FromLuaMulti, Function, HookTriggers, IntoLuaMulti, Lua, LuaOptions, MultiValue, RegistryKey,
    StdLib, VmState,
};
use peer_ring_core::work::{BYTES_A_STEP, STEPS_MAX, TooMuchWork};
use xxhash_rust::xxh3::xxh3_64;

use crate::long_key;
use crate::redis::command::find;
use crate::redis::parse::{Input, Source};
use crate::redis::row::{Handler, PlannedCommand};
use crate::redis::run::Runner;
use crate::redis::{Call, CommandError, Value, position};
use budget::{Budget, PARSED_BYTES_A_STEP};
use compiled::Compiled;
use pattern::Search;

/// The limits of one run.
const MEMORY_BYTES_MAX: usize = 128 << 20;
const PUBLISHED_MAX: usize = 1_000;
const PUBLISHED_BYTES_MAX: usize = 1 << 20;
/// The size limit of a script's text.
const SOURCE_BYTES_MAX: usize = 1 << 20;
/// How many steps pass between two looks at the limits, and how many while the state is large. One instruction on a large
/// string may take many milliseconds.
const STEPS_A_LOOK: u32 = 200;
const STEPS_A_CLOSE_LOOK: u32 = 4;
/// Beginning a script, or calling a command from it.
const CALL_STEPS: u64 = 200;
/// Carrying a key or an argument, and making a string of Lua from it.
const WORD_STEPS: u64 = 20;
/// Each comparison of a Lua pattern is made twice.
const COMPARISONS_A_STEP: u64 = 8;
/// A state that has grown beyond this is dropped after its run.
const KEPT_BYTES_MAX: usize = 8 << 20;
/// A key or an argument takes less than this in Lua, besides its bytes.
const WORD_BYTES_MAX: usize = 128;

thread_local! {
    static ENGINE: Cell<Option<Box<Engine>>> = const { Cell::new(None) };
}

/// A Lua state, and the entries of its sandbox.
struct Engine {
    lua: Lua,
    compile: Function,
    run: Function,
    /// Has the sandbox report when the state has become large.
    watch_size: Function,
    is_large: Rc<Cell<bool>>,
    budget: Rc<Budget>,
    compiled: Compiled,
}

/// The name by which `EVALSHA` calls a script.
pub(crate) fn digest(source: &[u8]) -> String {
    sha1_smol::Sha1::from(source).digest().to_string()
}

/// Checks that `source` is a script. The error is the reply that says why not.
pub(crate) fn check(source: &[u8]) -> Result<(), Value> {
    may_write(source)?;
    with_engine(|engine, _| {
        engine.budget.renew((0, STEPS_MAX), false);
        engine.compile(source).map(drop)
    })
}

/// Whether a script may write, by the flags in a first line such as `#!lua flags=no-writes`.
pub(super) fn may_write(source: &[u8]) -> Result<bool, Value> {
    let Some(rest) = source.strip_prefix(b"#!") else {
        return Ok(true);
    };
    let line = String::from_utf8_lossy(rest.split(|byte| *byte == b'\n').next().unwrap_or(rest));
    let (mut words, mut may_write) = (line.split_whitespace(), true);
    let engine = words.next().unwrap_or_default();
    if engine != "lua" {
        return Err(error(format_args!("ERR Unexpected engine in script shebang: #!{engine}")));
    }
    for word in words {
        let unknown = || error(format_args!("ERR Unknown lua shebang option: {word}"));
        for flag in word.strip_prefix("flags=").ok_or_else(unknown)?.split_terminator(',') {
            match flag {
                "no-writes" => may_write = false,
                "allow-oom" | "allow-stale" | "no-cluster" | "allow-cross-slot-keys" => {}
                _ => {
                    return Err(error(format_args!(
                        "ERR Unexpected flag in script shebang: {flag}"
                    )));
                }
            }
        }
    }
    Ok(may_write)
}

impl Runner<'_, '_, '_> {
    /// Runs a script. As in Redis, what it has written before an error of its own stays.
    ///
    /// # Errors
    /// It was stopped, or has failed after it missed something that Redis has.
    pub(super) fn eval(&mut self, call: &Call) -> Result<Value, CommandError> {
        let mut is_ours = false;
        let (words, bytes) = (call.keys.len() + call.arguments.len(), call.source.len());
        self.keys
            .records
            .charge(CALL_STEPS + words as u64 * WORD_STEPS + bytes as u64 / BYTES_A_STEP);
        self.scripts += 1;
        let result = with_engine(|engine, is_new| {
            let (steps, steps_max) = self.keys.records.steps();
            engine.budget.renew((steps.get(), steps_max), self.scripts > 1 && !is_new);
            let script = engine.compile(&call.source)?;
            let may_write = call.may_write && may_write(&call.source)?;
            let result = engine.budget.guard(engine.call(&script, self, call, may_write));
            let reply = result.unwrap_or_else(|cause| failure(&cause));
            engine.budget.settle_finally(self.keys.records);
            let stop = engine.budget.take_stop();
            is_ours = stop.is_some() || engine.budget.has_missed();
            Ok(stop.unwrap_or(reply))
        });
        // In a full turn the script has had only a few steps, and fails as overloaded.
        _ = TooMuchWork::catch(|| self.keys.records.charge(0));
        match result.unwrap_or_else(|error| error) {
            Value::Error(text) if is_ours => Err(CommandError::Stopped(text)),
            reply => Ok(reply),
        }
    }
}

/// Lends the thread's engine, and tells whether that is new.
fn with_engine<T>(work: impl FnOnce(&mut Engine, bool) -> Result<T, Value>) -> Result<T, Value> {
    let new = || Engine::new().map(|it| (Box::new(it), true)).map_err(|cause| failure(&cause));
    let (mut engine, is_new) = ENGINE.take().map_or_else(new, |it| Ok((it, false)))?;
    let result = work(&mut engine, is_new);
    let is_kept = |it: &Engine| {
        it.lua.used_memory() <= KEPT_BYTES_MAX && (!it.is_large.get() || it.begin_small().is_ok())
    };
    ENGINE.set(Some(engine).filter(|it| is_kept(it)));
    result
}

/// Sets how often the limits are looked at, and how the state's garbage is collected.
///
/// A small state is collected at once, whenever it has doubled. So its growth is noticed before the next instruction. A large
/// one is collected in steps, which hold up no look.
fn pace(lua: &Lua, budget: &Rc<Budget>, is_large: bool) -> mlua::Result<()> {
    let (steps, multiplier) = if is_large { (STEPS_A_CLOSE_LOOK, 200) } else { (STEPS_A_LOOK, 0) };
    lua.gc_set_mode(GcMode::Incremental(GcIncParams::default().step_multiplier(multiplier)));
    let budget = Rc::clone(budget);
    lua.set_global_hook(HookTriggers::new().every_nth_instruction(steps), move |_, _| {
        budget.spend(steps.into()).map(|()| VmState::Continue)
    })
}

impl Engine {
    fn new() -> mlua::Result<Self> {
        // A panic must not end in a script's `pcall`: the command that it has interrupted is half done.
        let options = LuaOptions::new().catch_rust_panics(false);
        let lua = Lua::new_with(StdLib::STRING | StdLib::TABLE | StdLib::MATH, options)?;
        lua.set_memory_limit(MEMORY_BYTES_MAX)?;
        let (budget, host) = (Rc::<Budget>::default(), lua.create_table()?);
        budget.renew((0, STEPS_MAX), false);
        let (own, is_large) = (Rc::clone(&budget), Rc::<Cell<bool>>::default());
        let noted = Rc::clone(&is_large);
        let grown = move |lua: &Lua, ()| {
            noted.set(true);
            pace(lua, &own, true)
        };
        host.set("grown", lua.create_function(grown)?)?;
        let own = Rc::clone(&budget);
        host.set("search", lua.create_function(move |_, it| pay_for_search(&own, it))?)?;
        let own = Rc::clone(&budget);
        host.set("spend", lua.create_function(move |_, steps: f64| own.spend(steps as u64))?)?;
        let own = Rc::clone(&budget);
        let stop =
            move |_: &Lua, why: mlua::LuaString| own.guard::<()>(Err(limit(why.to_string_lossy())));
        host.set("stop", lua.create_function(stop)?)?;
        let own = Rc::clone(&budget);
        let miss = move |_: &Lua, ()| {
            own.note_missed();
            Ok(())
        };
        host.set("miss", lua.create_function(miss)?)?;
        host.set("too_much_memory", too_much_memory())?;
        host.set(
            "sha1hex",
            charged(&lua, &budget, |_, _, text: mlua::LuaString| Ok(digest(&text.as_bytes())))?,
        )?;
        host.set("scramble", lua.create_function(|_, seed: f64| Ok(scramble(seed.to_bits())))?)?;
        host.set("encode", charged(&lua, &budget, json::encode)?)?;
        host.set("decode", charged(&lua, &budget, json::decode)?)?;
        host.set("pack", charged(&lua, &budget, msgpack::pack)?)?;
        host.set("unpack", charged(&lua, &budget, msgpack::unpack)?)?;
        host.set("null", mlua::Value::NULL)?;
        let sandbox = lua.load(include_str!("script/sandbox.lua")).set_name("=sandbox");
        let (compile, run, watch_size) = sandbox.call(host)?;
        let compiled = Compiled::default();
        let engine = Self { lua, compile, run, watch_size, is_large, budget, compiled };
        engine.begin_small().map(|()| engine)
    }

    fn begin_small(&self) -> mlua::Result<()> {
        self.budget.renew((0, STEPS_MAX), true);
        self.is_large.set(false);
        self.lua.gc_collect()?;
        pace(&self.lua, &self.budget, false)?;
        self.watch_size.call(())
    }

    fn compile(&mut self, source: &[u8]) -> Result<Rc<RegistryKey>, Value> {
        if let Some(script) = self.compiled.get(source) {
            return Ok(script);
        }
        if source.len() > SOURCE_BYTES_MAX {
            return Err(error(format_args!(
                "TOOLARGE a script has at most {SOURCE_BYTES_MAX} bytes"
            )));
        }
        let compile = |text| self.compile.call::<(Option<Function>, Option<mlua::LuaString>)>(text);
        match self.lua.create_string(source).and_then(compile).map_err(|cause| failure(&cause))? {
            (Some(script), _) => {
                self.compiled.add(&self.lua, source, script).map_err(|cause| failure(&cause))
            }
            (None, why) => {
                let why = why.map(|why| why.to_string_lossy()).unwrap_or_default();
                Err(error(format_args!("ERR Error compiling script (new function): {why}")))
            }
        }
    }

    fn call(
        &self,
        script: &RegistryKey,
        runner: &mut Runner<'_, '_, '_>,
        call: &Call,
        may_write: bool,
    ) -> mlua::Result<Value> {
        let room = runner.keys.sizes.value_bytes_max as usize;
        let stamp = runner.keys.records.version().map_or(0, |version| version.stamp.0);
        let seed = scramble(stamp ^ runner.position);
        let (is_done, result): (bool, mlua::Value) = self.lua.scope(|scope| {
            let command = |lua: &Lua, words: MultiValue| {
                self.budget.spend(CALL_STEPS)?;
                self.budget.settle(runner.keys.records);
                let reply = TooMuchWork::catch(|| {
                    values::words(&words).and_then(|words| command(runner, &words, may_write))
                });
                self.budget.settle(runner.keys.records);
                self.budget.spend(0)?;
                let reply = reply.expect("too much work has stopped the script");
                let reply = match reply {
                    Ok(reply) | Err(Failed::Own(reply)) => reply,
                    Err(Failed::Missed(reply)) => {
                        self.budget.note_missed();
                        reply
                    }
                    Err(Failed::Limit(reply)) => return Err(self.budget.stop(reply)),
                };
                self.budget.spend(reply.bytes() as u64 / BYTES_A_STEP)?;
                self.budget.guard(values::to_lua(lua, &self.budget, reply))
            };
            let words = call.keys.iter().chain(&call.arguments);
            let bytes = words.map(|it| it.len() + WORD_BYTES_MAX).sum();
            let (keys, arguments, command) = self.between_scripts(bytes, || {
                let list = |words| values::list(&self.lua, &self.budget, words);
                Ok((list(&call.keys)?, list(&call.arguments)?, scope.create_function_mut(command)?))
            })?;
            self.run.call((script, keys, arguments, command, seed))
        })?;
        match (is_done, result) {
            (true, result) => {
                self.between_scripts(0, || values::from_lua(&result, &self.budget, room))
            }
            (false, mlua::Value::Error(cause)) => Err(*cause),
            (false, mlua::Value::String(text)) if text == "not enough memory" => {
                Err(mlua::Error::MemoryError(String::new()))
            }
            (false, thrown) => Ok(match values::from_lua(&thrown, &self.budget, room)? {
                Value::Error(text) => Value::Error(text),
                Value::Bulk(text) => {
                    let (text, name) = (String::from_utf8_lossy(&text), digest(&call.source));
                    error(format_args!("ERR {text} script: {name}"))
                }
                _ => error("ERR the script has failed without a message"),
            }),
        }
    }

    /// Does `work`, which runs no Lua code, and adds at most `bytes` and a few small values to the state.
    ///
    /// Under a memory limit, `mlua` makes each value in a protected call, at three times the cost. So the limit is
    /// lifted if it is out of reach. That must not happen while a script runs: with its stack nearly full, the
    /// collector could raise an error, which would skip the rest of this function.
    fn between_scripts<T>(
        &self,
        bytes: usize,
        work: impl FnOnce() -> mlua::Result<T>,
    ) -> mlua::Result<T> {
        if self.lua.used_memory() + bytes > MEMORY_BYTES_MAX / 4 {
            return work();
        }
        self.lua.set_memory_limit(0)?;
        let result = work();
        self.lua.set_memory_limit(MEMORY_BYTES_MAX).and(result)
    }
}

/// Makes a function for scripts, which are charged for the strings that it takes and gives.
fn charged<A: FromLuaMulti, R: IntoLuaMulti>(
    lua: &Lua,
    budget: &Rc<Budget>,
    function: impl Fn(&Lua, &Budget, A) -> mlua::Result<R> + 'static,
) -> mlua::Result<Function> {
    let budget = Rc::clone(budget);
    lua.create_function(move |lua, arguments: MultiValue| {
        let charge = |values: &MultiValue| {
            let strings = values.iter().filter_map(mlua::Value::as_string);
            budget.spend(
                strings.map(|it| it.as_bytes().len() as u64).sum::<u64>() / PARSED_BYTES_A_STEP,
            )
        };
        charge(&arguments)?;
        let results = function(lua, &budget, A::from_lua_multi(arguments, lua)?);
        let results = budget.guard(results.and_then(|it| it.into_lua_multi(lua)))?;
        charge(&results).map(|()| results)
    })
}

/// The text and the pattern, and then the fields of a [`Search`].
type SearchArguments = (mlua::LuaString, mlua::LuaString, f64, bool, f64, f64);

/// Charges for a search that Lua is about to make.
fn pay_for_search(
    budget: &Budget,
    (text, pattern, start, has_anchors, matches_max, replacement_bytes): SearchArguments,
) -> mlua::Result<()> {
    let (matches_max, replacement_bytes) = (matches_max as u64, replacement_bytes as u64);
    let search = Search { start: start as usize, has_anchors, matches_max, replacement_bytes };
    let max = budget.left().saturating_add(1).saturating_mul(COMPARISONS_A_STEP);
    let comparisons = search.comparisons(&text.as_bytes(), &pattern.as_bytes(), max);
    // Of many cheap searches, the last is not to blame.
    if comparisons == max && max > STEPS_MAX {
        let (pattern, bytes) = (pattern.to_string_lossy(), text.as_bytes().len());
        _ = budget.stop(error(format_args!(
            "ERR the script was stopped: the pattern '{pattern}' may take too long on {bytes} bytes"
        )));
    }
    budget.spend(comparisons / COMPARISONS_A_STEP)
}

/// Why a script's command has not run. Each has the error reply.
enum Failed {
    /// Redis would refuse it too.
    Own(Value),
    /// Redis may have the command. The script may try another.
    Missed(Value),
    /// It stops the script.
    Limit(Value),
}

impl From<CommandError> for Failed {
    fn from(error: CommandError) -> Self {
        if error.is_a_limit() { Self::Limit(error.into()) } else { Self::Own(error.into()) }
    }
}

/// Runs what a script has passed to `redis.call`.
fn command(
    runner: &mut Runner<'_, '_, '_>,
    words: &[Bytes],
    may_write: bool,
) -> Result<Value, Failed> {
    runner.keys.records.charge(words.iter().map(|it| 1 + it.len() as u64 / BYTES_A_STEP).sum());
    if [&b"PUBLISH"[..], b"SPUBLISH"].iter().any(|name| words[0].eq_ignore_ascii_case(name)) {
        return publish(runner, words, may_write);
    }
    let row = find(&words[0])
        .ok_or_else(|| Failed::Missed(error("ERR Unknown Redis command called from script")))?;
    if !row.spec.takes(words.len()) {
        return Err(Failed::Own(error(
            "ERR Wrong number of args calling Redis command from script",
        )));
    }
    if matches!(row.handler, Handler::Plan(PlannedCommand::Keys)) {
        return keys(runner, &words[1]);
    }
    let op = Input { row, source: Source::Script(words), wall: runner.keys.records.wall() }.op()?;
    let op = op.ok_or_else(|| {
        Failed::Missed(error("ERR This Redis command is not allowed from script"))
    })?;
    if op.writes() && !may_write {
        return Err(Failed::Own(error(
            "ERR Write commands are not allowed from read-only scripts.",
        )));
    }
    if position(op.keys())?.is_some_and(|position| position != runner.position) {
        return Err(CommandError::ForeignKey.into());
    }
    Ok(runner.run(op, 2 * runner.keys.sizes.value_bytes_max as usize)?)
}

/// `KEYS`, if all keys that can match have the script's hash tag.
fn keys(runner: &mut Runner<'_, '_, '_>, pattern: &[u8]) -> Result<Value, Failed> {
    let (literal, is_whole) = crate::glob::literal_start(pattern);
    let start = &literal[..literal.len().min(long_key::PLAIN_BYTES_MAX)];
    let after_brace = start.splitn(2, |byte| *byte == b'{').nth(1).unwrap_or_default();
    let has_tag = after_brace.iter().position(|byte| *byte == b'}').is_some_and(|at| at > 0);
    if !(has_tag || is_whole) || long_key::position(&literal).position() != runner.position {
        return Err(Failed::Limit(error(
            "CROSSSLOT KEYS in a script needs a pattern with the script's hash tag before any wildcard, such as {tag}:*",
        )));
    }
    if runner.keys.records.is_beside_plain_writes() {
        return Err(Failed::Limit(error("ERR KEYS in a script needs a namespace that is agreed")));
    }
    Ok(runner.keys.matching(&literal, pattern).map_err(CommandError::from)?.into_iter().collect())
}

/// Leaves a message to the front, which publishes it once the change is decided. Its receivers are not known yet.
fn publish(
    runner: &mut Runner<'_, '_, '_>,
    words: &[Bytes],
    may_write: bool,
) -> Result<Value, Failed> {
    let bytes = || runner.published.iter().flatten().chain(words).map(Bytes::len).sum::<usize>();
    if words.len() != 3 {
        return Err(Failed::Own(error(
            "ERR Wrong number of args calling Redis command from script",
        )));
    }
    if !may_write {
        return Err(Failed::Own(error(
            "ERR Write commands are not allowed from read-only scripts.",
        )));
    }
    if runner.published.len() == PUBLISHED_MAX || bytes() > PUBLISHED_BYTES_MAX {
        return Err(Failed::Limit(error(format_args!(
            "TOOLARGE one change publishes at most {PUBLISHED_MAX} messages, and {PUBLISHED_BYTES_MAX} bytes"
        ))));
    }
    runner.published.push(words.to_vec());
    Ok(Value::Integer(0))
}

/// A state of the sandbox's generator, from 1 to 2^31 - 2. Similar seeds give unlike states.
fn scramble(seed: u64) -> u64 {
    xxh3_64(&seed.to_le_bytes()) % ((1 << 31) - 2) + 1
}

fn failure(cause: &mlua::Error) -> Value {
    match cause {
        mlua::Error::CallbackError { cause, .. } => failure(cause),
        mlua::Error::MemoryError(_) => error(format_args!("ERR {}", too_much_memory())),
        mlua::Error::RuntimeError(text) => error(format_args!("ERR {text}")),
        other => error(format_args!("ERR {other}")),
    }
}

fn too_much_memory() -> String {
    format!("the script was stopped: it may take {} MiB of memory", MEMORY_BYTES_MAX >> 20)
}

/// An error that [stops](Budget::guard) the script.
fn limit(text: impl std::fmt::Display) -> mlua::Error {
    mlua::Error::external(text.to_string())
}

fn error(text: impl std::fmt::Display) -> Value {
    Value::Error(text.to_string().into())
}

#[cfg(test)]
mod tests;
