//! `cmsgpack.pack` and `cmsgpack.unpack`.

use mlua::{Error, Lua, MultiValue, Table, Value};
use rmp::Marker;
use rmpv::Value as Packed;

use super::budget::{Budget, VALUE_STEPS};

/// The deepest nesting. Deeper tables are packed as nil, as in Redis.
const DEPTH_MAX: usize = 16;
/// The deepest nesting that is unpacked.
const UNPACKED_DEPTH_MAX: usize = 128;
/// The most values that one text gives.
const UNPACKED_MAX: usize = 1_000;
/// The longest text.
const BYTES_MAX: usize = 4 << 20;

pub(super) fn pack(
    lua: &Lua,
    budget: &Budget,
    values: MultiValue,
) -> mlua::Result<mlua::LuaString> {
    let mut bytes = Vec::new();
    values.iter().try_for_each(|value| write(budget, value, 0, &mut bytes))?;
    lua.create_string(bytes)
}

pub(super) fn unpack(
    lua: &Lua,
    budget: &Budget,
    bytes: mlua::LuaString,
) -> mlua::Result<MultiValue> {
    let (bytes, mut values) = (bytes.as_bytes(), MultiValue::new());
    let mut rest = &bytes[..check_size(bytes.len())?];
    while !rest.is_empty() {
        if values.len() == UNPACKED_MAX {
            return Err(super::limit(format_args!(
                "cmsgpack unpacks at most {UNPACKED_MAX} values"
            )));
        }
        values.push_back(read(lua, budget, &mut rest, 0)?);
    }
    Ok(values)
}

fn check_size(bytes: usize) -> mlua::Result<usize> {
    let too_large = || super::limit(format_args!("cmsgpack takes at most {BYTES_MAX} bytes"));
    (bytes <= BYTES_MAX).then_some(bytes).ok_or_else(too_large)
}

/// Makes Lua's values while it reads. So they count against the script's memory, and nothing else grows.
fn read(lua: &Lua, budget: &Budget, rest: &mut &[u8], depth: usize) -> mlua::Result<Value> {
    budget.spend(VALUE_STEPS)?;
    let missing = || Error::runtime("Missing bytes in input.");
    let (count, is_map) = match Marker::from_u8(*rest.first().ok_or_else(missing)?) {
        Marker::FixArray(_) | Marker::Array16 | Marker::Array32 => {
            (rmp::decode::read_array_len(rest), false)
        }
        Marker::FixMap(_) | Marker::Map16 | Marker::Map32 => {
            (rmp::decode::read_map_len(rest), true)
        }
        _ => return plain(lua, &rmpv::decode::read_value(rest).map_err(|_| missing())?),
    };
    if depth == UNPACKED_DEPTH_MAX {
        return Err(super::limit(format_args!(
            "cmsgpack unpacks what is nested at most {UNPACKED_DEPTH_MAX} deep"
        )));
    }
    let table = lua.create_table()?;
    for at in 1..=count.map_err(|_| missing())? {
        let mut next = || read(lua, budget, rest, depth + 1);
        let key = if is_map { next()? } else { Value::Number(at.into()) };
        table.raw_set(key, next()?)?;
    }
    Ok(Value::Table(table))
}

fn plain(lua: &Lua, packed: &Packed) -> mlua::Result<Value> {
    Ok(match packed {
        Packed::Nil => Value::Nil,
        Packed::Boolean(it) => Value::Boolean(*it),
        Packed::Integer(_) | Packed::F32(_) | Packed::F64(_) => {
            Value::Number(packed.as_f64().unwrap_or_default())
        }
        Packed::String(text) => Value::String(lua.create_string(text.as_bytes())?),
        Packed::Binary(bytes) => Value::String(lua.create_string(bytes)?),
        Packed::Array(_) | Packed::Map(_) | Packed::Ext(..) => {
            return Err(Error::runtime("Bad data format in input."));
        }
    })
}

fn write(budget: &Budget, value: &Value, depth: usize, bytes: &mut Vec<u8>) -> mlua::Result<()> {
    budget.spend(VALUE_STEPS)?;
    let plain = match *value {
        Value::Table(ref table) if depth < DEPTH_MAX => {
            return write_table(budget, table, depth + 1, bytes);
        }
        // Its bytes need not be UTF-8.
        Value::String(ref text) => {
            let text = text.as_bytes();
            let length = check_size(bytes.len() + text.len()).map(|_| text.len() as u32)?;
            rmp::encode::write_str_len(bytes, length).map_err(Error::external)?;
            bytes.extend_from_slice(&text);
            return Ok(());
        }
        Value::Boolean(it) => Packed::Boolean(it),
        Value::Integer(number) => number.into(),
        Value::Number(number) if number as i64 as f64 == number => (number as i64).into(),
        Value::Number(number) if f64::from(number as f32) == number => Packed::F32(number as f32),
        Value::Number(number) => Packed::F64(number),
        _ => Packed::Nil,
    };
    check_size(bytes.len())?;
    rmpv::encode::write_value(bytes, &plain).map_err(Error::external)
}

/// A table whose keys are 1 to n is an array.
fn write_table(
    budget: &Budget,
    table: &Table,
    depth: usize,
    bytes: &mut Vec<u8>,
) -> mlua::Result<()> {
    let (mut last, mut count) = (Some(0), 0_u32);
    table.for_each(|key: Value, _: Value| {
        count += 1;
        last = last.zip(key.as_integer().filter(|it| *it > 0)).map(|(last, it)| last.max(it));
        Ok(())
    })?;
    check_size(bytes.len())?;
    if last == Some(count.into()) {
        rmp::encode::write_array_len(bytes, count).map_err(Error::external)?;
        return (1..=count).try_for_each(|at| write(budget, &table.raw_get(at)?, depth, bytes));
    }
    rmp::encode::write_map_len(bytes, count).map_err(Error::external)?;
    table.for_each(|key: Value, it: Value| {
        write(budget, &key, depth, bytes).and_then(|()| write(budget, &it, depth, bytes))
    })
}
