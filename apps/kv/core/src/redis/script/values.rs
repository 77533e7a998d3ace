//! Converts between Redis's replies and Lua's values, by Redis's rules.

use bytes::Bytes;
use mlua::{Either, Lua, MultiValue, Table};

use super::budget::Budget;
use super::{Failed, error, limit};
use crate::redis::Value;

/// The deepest nesting of a script's reply.
const DEPTH_MAX: usize = 32;
/// What one element of a reply counts towards the reply's size.
const ELEMENT_BYTES: usize = 32;
/// What it costs to give Lua an argument, or an element of a reply.
const ELEMENT_STEPS: u64 = 16;
/// The same for a table in a script's own reply.
const TABLE_STEPS: u64 = 32;
const PAID_TOGETHER: usize = 64;

/// The words of a command that a script calls. There is at least one.
pub(super) fn words(values: &MultiValue) -> Result<Vec<Bytes>, Failed> {
    if values.is_empty() {
        return Err(Failed::Own(error(
            "ERR Please specify at least one argument for this redis lib call",
        )));
    }
    let (mut words, mut bytes) = (Vec::with_capacity(values.len()), 0);
    for value in values {
        words.push(match value {
            // One long string may be passed many times.
            _ if bytes > super::MEMORY_BYTES_MAX => {
                return Err(Failed::Limit(error("TOOLARGE the command is too large")));
            }
            mlua::Value::String(text) => {
                let word = Bytes::copy_from_slice(&text.as_bytes());
                bytes += word.len();
                word
            }
            mlua::Value::Integer(number) => number.to_string().into(),
            mlua::Value::Number(number) => number.to_string().into(),
            _ => {
                return Err(Failed::Own(error(
                    "ERR Lua redis lib command arguments must be strings or integers",
                )));
            }
        });
    }
    Ok(words)
}

/// `KEYS` or `ARGV`.
pub(super) fn list(lua: &Lua, budget: &Budget, words: &[Bytes]) -> mlua::Result<Table> {
    // Only text reaches Lua without a reference, which costs as much as the string.
    let string = |word| match str::from_utf8(word) {
        Ok(text) => Either::Left(text),
        Err(_) => Either::Right(mlua::LuaString::wrap(word)),
    };
    let (first, rest) = words.split_at(words.len().min(PAID_TOGETHER - 1));
    let table = lua.create_sequence_from(first.iter().map(|it| string(it)))?;
    for (word, at) in rest.iter().zip(first.len()..) {
        pay_for_elements(budget, at)?;
        table.raw_push(string(word))?;
    }
    Ok(table)
}

/// Pays for some elements at a time. That also looks at the CPU time, which strings with one hash would take without end.
fn pay_for_elements(budget: &Budget, at: usize) -> mlua::Result<()> {
    let is_due = (at + 1).is_multiple_of(PAID_TOGETHER);
    if is_due { budget.spend(PAID_TOGETHER as u64 * ELEMENT_STEPS) } else { Ok(()) }
}

pub(super) fn to_lua(lua: &Lua, budget: &Budget, value: Value) -> mlua::Result<mlua::Value> {
    let field = |name, text| lua.create_table_from([(name, lua.create_string(text)?)]);
    Ok(match value {
        Value::Double(_) | Value::Shaped(..) => return to_lua(lua, budget, value.into_resp2()),
        Value::Null | Value::NullArray => mlua::Value::Boolean(false),
        Value::Integer(number) => mlua::Value::Number(number as f64),
        Value::Bulk(bytes) => mlua::Value::String(lua.create_string(bytes)?),
        Value::Status(text) => mlua::Value::Table(field("ok", text)?),
        Value::Error(text) => mlua::Value::Table(field("err", text)?),
        Value::Array(values) => {
            let table = lua.create_table()?;
            for (at, value) in values.into_iter().enumerate() {
                pay_for_elements(budget, at)?;
                table.raw_push(to_lua(lua, budget, value)?)?;
            }
            mlua::Value::Table(table)
        }
    })
}

/// The reply for what a script returns. It may have `room` bytes.
pub(super) fn from_lua(value: &mlua::Value, budget: &Budget, room: usize) -> mlua::Result<Value> {
    convert(value, budget, DEPTH_MAX, &mut room.saturating_add(1 << 16))
}

fn convert(
    value: &mlua::Value,
    budget: &Budget,
    depth: usize,
    room: &mut usize,
) -> mlua::Result<Value> {
    let too_large = || limit("the script's reply is too large, or nested too deeply");
    let mut take = |bytes: &[u8]| {
        *room = room.checked_sub(bytes.len() + ELEMENT_BYTES).ok_or_else(too_large)?;
        Ok::<_, mlua::Error>(Bytes::copy_from_slice(bytes))
    };
    take(&[])?;
    Ok(match value {
        mlua::Value::Boolean(true) => Value::Integer(1),
        mlua::Value::Integer(number) => Value::Integer(*number),
        mlua::Value::Number(number) => Value::Integer(*number as i64),
        mlua::Value::String(text) => Value::Bulk(take(&text.as_bytes())?),
        mlua::Value::Table(table) => match (table.raw_get("err")?, table.raw_get("ok")?) {
            (mlua::Value::String(text), _) => Value::Error(take(&text.as_bytes())?),
            (_, mlua::Value::String(text)) => Value::Status(take(&text.as_bytes())?),
            _ => {
                let depth = depth.checked_sub(1).ok_or_else(too_large)?;
                budget.spend(TABLE_STEPS)?;
                convert_table(table, budget, depth, room)?
            }
        },
        _ => Value::Null,
    })
}

/// A table is an array, unless it names a type of RESP3. That is sent in its form of RESP2.
fn convert_table(
    table: &Table,
    budget: &Budget,
    depth: usize,
    room: &mut usize,
) -> mlua::Result<Value> {
    let field = |name| table.raw_get::<mlua::Value>(name);
    let double = field("double")?;
    if let Some(number) = double.as_f64().or(double.as_integer().map(|it| it as f64)) {
        return Ok(Value::Bulk(number.to_string().into()));
    }
    if let text @ mlua::Value::String(_) = field("big_number")? {
        return convert(&text, budget, depth, room);
    }
    let mut elements = Vec::new();
    let mut add = |value| {
        pay_for_elements(budget, elements.len())?;
        convert(&value, budget, depth, room).map(|it| elements.push(it))
    };
    match (field("map")?, field("set")?) {
        (mlua::Value::Table(map), _) => map.for_each(|key, it| add(key).and_then(|()| add(it)))?,
        (_, mlua::Value::Table(set)) => set.for_each(|key, _: mlua::Value| add(key))?,
        _ => table.sequence_values().try_for_each(|it| add(it?))?,
    }
    Ok(Value::Array(elements))
}
