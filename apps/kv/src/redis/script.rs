//! Lua scripts, as `EVAL` runs them.
//!
//! A script is part of one change. It runs at the proposer, and the owners agree on its writes, so its
//! result is the same everywhere. It may be run again before that; only one run counts.
//!
//! Each thread has one Lua state. `script/sandbox.lua` decides what a script can see of it, and no
//! script leaves anything in it. A script stops the thread, so its steps, time and memory are limited.

mod json;
mod msgpack;
mod values;

use std::cell::Cell;
use std::rc::Rc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use mlua::{Function, HookTriggers, Lua, LuaOptions, MultiValue, StdLib, Table, VmState};
use xxhash_rust::xxh3::xxh3_64;

use crate::redis::command::Name;
use crate::redis::run::Runner;
use crate::redis::{Call, CommandError, Value, parse, position};

/// The limits of one run.
const STEPS_MAX: u64 = 5_000_000;
const TIME_MAX: Duration = Duration::from_millis(250);
const MEMORY_BYTES_MAX: usize = 128 << 20;
const PUBLISHED_MAX: usize = 1_000;
const PUBLISHED_BYTES_MAX: usize = 1 << 20;
/// The size limit of a script's text.
const SOURCE_BYTES_MAX: usize = 1 << 20;
/// How many steps pass between two looks at the limits.
const STEPS_A_LOOK: u32 = 200;
/// A state that has grown beyond this is dropped after its run.
const KEPT_BYTES_MAX: usize = 8 << 20;

thread_local! {
    static ENGINE: Cell<Option<Engine>> = const { Cell::new(None) };
}

/// A Lua state, and the entries of its sandbox.
struct Engine {
    lua: Lua,
    compile: Function,
    run: Function,
    budget: Rc<Budget>,
}

/// What is left to the current run.
struct Budget {
    steps: Cell<u64>,
    until: Cell<Instant>,
}

/// The name by which `EVALSHA` calls a script.
pub(crate) fn digest(source: &[u8]) -> String {
    sha1_smol::Sha1::from(source).digest().to_string()
}

/// Checks that `source` is a script. The error is the reply that says why not.
pub(crate) fn check(source: &[u8]) -> Result<(), Value> {
    may_write(source)?;
    with_engine(|engine| engine.compile(source).map(drop))
}

/// Whether a script may write, by the flags in a first line such as `#!lua flags=no-writes`.
fn may_write(source: &[u8]) -> Result<bool, Value> {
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

/// Runs a script. As in Redis, what it has written before an error stays.
pub(crate) fn run(runner: &mut Runner<'_, '_, '_>, call: &Call) -> Value {
    let result = with_engine(|engine| {
        let script = engine.compile(&call.source)?;
        let result = engine.call(script, runner, call, call.may_write && may_write(&call.source)?);
        match engine.budget.is_spent() {
            true => Err(error(format_args!(
                "ERR the script was stopped: it may take {STEPS_MAX} steps, and {TIME_MAX:?}"
            ))),
            false => result.map_err(|cause| failure(&cause)),
        }
    });
    result.unwrap_or_else(|error| error)
}

fn with_engine<T>(work: impl FnOnce(&Engine) -> Result<T, Value>) -> Result<T, Value> {
    let engine = ENGINE.take().map_or_else(Engine::new, Ok).map_err(|cause| failure(&cause))?;
    engine.budget.renew();
    let result = work(&engine);
    ENGINE.set(Some(engine).filter(|engine| engine.lua.used_memory() <= KEPT_BYTES_MAX));
    result
}

impl Engine {
    fn new() -> mlua::Result<Self> {
        let lua = Lua::new_with(StdLib::STRING | StdLib::TABLE | StdLib::MATH, LuaOptions::new())?;
        lua.set_memory_limit(MEMORY_BYTES_MAX)?;
        let budget =
            Rc::new(Budget { steps: Cell::new(STEPS_MAX), until: Cell::new(Instant::now()) });
        let (of_hook, of_sandbox) = (Rc::clone(&budget), Rc::clone(&budget));
        let host = lua.create_table()?;
        host.set(
            "spend",
            lua.create_function(move |_, steps: f64| of_sandbox.spend(steps as u64))?,
        )?;
        host.set(
            "sha1hex",
            lua.create_function(|_, text: mlua::String| Ok(digest(&text.as_bytes())))?,
        )?;
        host.set("scramble", lua.create_function(|_, seed: f64| Ok(scramble(seed.to_bits())))?)?;
        host.set("steps_max", STEPS_MAX)?;
        host.set("encode", lua.create_function(json::encode)?)?;
        host.set("decode", lua.create_function(json::decode)?)?;
        host.set("pack", lua.create_function(msgpack::pack)?)?;
        host.set("unpack", lua.create_function(msgpack::unpack)?)?;
        host.set("null", mlua::Value::NULL)?;
        let sandbox = lua.load(include_str!("script/sandbox.lua")).set_name("=sandbox");
        let (compile, run) = sandbox.call(host)?;
        lua.set_hook(HookTriggers::new().every_nth_instruction(STEPS_A_LOOK), move |_, _| {
            of_hook.spend(STEPS_A_LOOK.into()).map(|()| VmState::Continue)
        })?;
        Ok(Self { lua, compile, run, budget })
    }

    fn compile(&self, source: &[u8]) -> Result<Function, Value> {
        if source.len() > SOURCE_BYTES_MAX {
            return Err(error(format_args!(
                "TOOLARGE a script has at most {SOURCE_BYTES_MAX} bytes"
            )));
        }
        let compile = |text| self.compile.call::<(Option<Function>, Option<mlua::String>)>(text);
        match self.lua.create_string(source).and_then(compile).map_err(|cause| failure(&cause))? {
            (Some(script), _) => Ok(script),
            (None, why) => {
                let why = why.map(|why| why.to_string_lossy()).unwrap_or_default();
                Err(error(format_args!("ERR Error compiling script (new function): {why}")))
            }
        }
    }

    fn call(
        &self,
        script: Function,
        runner: &mut Runner<'_, '_, '_>,
        call: &Call,
        may_write: bool,
    ) -> mlua::Result<Value> {
        let list = |words: &[Bytes]| -> mlua::Result<Table> {
            let words: mlua::Result<Vec<_>> =
                words.iter().map(|it| self.lua.create_string(it)).collect();
            self.lua.create_sequence_from(words?)
        };
        let room = runner.keys.sizes.value_bytes_max as usize;
        let stamp = runner.keys.records.version().map_or(0, |version| version.stamp.0);
        let seed = scramble(stamp ^ runner.position);
        let (is_done, result): (bool, mlua::Value) = self.lua.scope(|scope| {
            let command = scope.create_function_mut(|lua, words: MultiValue| {
                self.budget.spend(STEPS_A_LOOK.into())?;
                let reply =
                    values::words(words).and_then(|words| command(runner, &words, may_write));
                values::to_lua(lua, reply.unwrap_or_else(|error| error))
            })?;
            self.run.call((script, list(&call.keys)?, list(&call.arguments)?, command, seed))
        })?;
        match (is_done, result) {
            (true, result) => values::from_lua(&result, room),
            (false, mlua::Value::Error(cause)) => Err(*cause),
            (false, mlua::Value::String(text)) if text == "not enough memory" => {
                Err(mlua::Error::MemoryError(String::new()))
            }
            (false, thrown) => Ok(match values::from_lua(&thrown, room)? {
                Value::Error(text) => Value::Error(text),
                Value::Bulk(text) => {
                    let (text, name) = (String::from_utf8_lossy(&text), digest(&call.source));
                    error(format_args!("ERR {text} script: {name}"))
                }
                _ => error("ERR the script has failed without a message"),
            }),
        }
    }
}

impl Budget {
    fn renew(&self) {
        self.steps.set(STEPS_MAX);
        self.until.set(Instant::now() + TIME_MAX);
    }

    fn spend(&self, steps: u64) -> mlua::Result<()> {
        let is_late = Instant::now() > self.until.get();
        self.steps.set(if is_late { 0 } else { self.steps.get().saturating_sub(steps) });
        if self.is_spent() { Err(mlua::Error::runtime("stopped")) } else { Ok(()) }
    }

    fn is_spent(&self) -> bool {
        self.steps.get() == 0
    }
}

/// Runs what a script has passed to `redis.call`.
fn command(
    runner: &mut Runner<'_, '_, '_>,
    words: &[Bytes],
    may_write: bool,
) -> Result<Value, Value> {
    if [&b"PUBLISH"[..], b"SPUBLISH"].iter().any(|name| words[0].eq_ignore_ascii_case(name)) {
        return publish(runner, words, may_write);
    }
    let name = Name::find(&words[0])
        .ok_or_else(|| error("ERR Unknown Redis command called from script"))?;
    if !name.takes(words.len()) {
        return Err(error("ERR Wrong number of args calling Redis command from script"));
    }
    if name == Name::Keys {
        return Ok(runner
            .keys
            .matching(runner.position, &words[1])
            .map_err(CommandError::from)?
            .into_iter()
            .collect());
    }
    let op = parse::op(name, words, runner.keys.records.wall())?;
    let op = op.ok_or_else(|| error("ERR This Redis command is not allowed from script"))?;
    if op.writes() && !may_write {
        return Err(error("ERR Write commands are not allowed from read-only scripts."));
    }
    if position(op.keys())?.is_some_and(|position| position != runner.position) {
        return Err(CommandError::ForeignKey.into());
    }
    Ok(runner.run(op, 2 * runner.keys.sizes.value_bytes_max as usize)?)
}

/// Leaves a message to the front, which publishes it once the change is decided. Its receivers are not known yet.
fn publish(
    runner: &mut Runner<'_, '_, '_>,
    words: &[Bytes],
    may_write: bool,
) -> Result<Value, Value> {
    let bytes = || runner.published.iter().flatten().chain(words).map(Bytes::len).sum::<usize>();
    if words.len() != 3 {
        return Err(error("ERR Wrong number of args calling Redis command from script"));
    }
    if !may_write {
        return Err(error("ERR Write commands are not allowed from read-only scripts."));
    }
    if runner.published.len() == PUBLISHED_MAX || bytes() > PUBLISHED_BYTES_MAX {
        return Err(error(format_args!(
            "TOOLARGE one change publishes at most {PUBLISHED_MAX} messages, and {PUBLISHED_BYTES_MAX} bytes"
        )));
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
        mlua::Error::MemoryError(_) => error(format_args!(
            "ERR the script was stopped: it may take {} MiB of memory",
            MEMORY_BYTES_MAX >> 20
        )),
        mlua::Error::RuntimeError(text) => error(format_args!("ERR {text}")),
        other => error(format_args!("ERR {other}")),
    }
}

fn error(text: impl std::fmt::Display) -> Value {
    Value::Error(text.to_string().into())
}
