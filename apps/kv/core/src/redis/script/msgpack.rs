//! `cmsgpack.pack` and `cmsgpack.unpack`.

use mlua::{Error, Lua, MultiValue, Table, Value};
use rmpv::{Value as Packed, decode};

/// The deepest nesting. Deeper tables are packed as nil, as in Redis.
const DEPTH_MAX: usize = 16;
/// The deepest nesting that is unpacked.
const UNPACKED_DEPTH_MAX: usize = 128;
/// That depth in the decoder's steps: two for each level, and up to three for the innermost value.
const DECODER_STEPS_MAX: usize = 2 * UNPACKED_DEPTH_MAX + 3;
/// The most values that one text gives.
const UNPACKED_MAX: usize = 1_000;
/// The longest text.
const BYTES_MAX: usize = 4 << 20;

pub(super) fn pack(lua: &Lua, values: MultiValue) -> mlua::Result<mlua::LuaString> {
    let mut bytes = Vec::new();
    values.iter().try_for_each(|value| write(value, 0, &mut bytes))?;
    lua.create_string(bytes)
}

pub(super) fn unpack(lua: &Lua, bytes: mlua::LuaString) -> mlua::Result<MultiValue> {
    let (bytes, mut values) = (bytes.as_bytes(), MultiValue::new());
    let mut rest = &bytes[..check_size(bytes.len())?];
    while !rest.is_empty() {
        if values.len() == UNPACKED_MAX {
            return Err(super::limit(format_args!(
                "cmsgpack unpacks at most {UNPACKED_MAX} values"
            )));
        }
        let value = decode::read_value_with_max_depth(&mut rest, DECODER_STEPS_MAX);
        values.push_back(to_lua(lua, value.map_err(|cause| refusal(&cause))?)?);
    }
    Ok(values)
}

fn refusal(cause: &decode::Error) -> Error {
    match cause {
        decode::Error::DepthLimitExceeded => super::limit(format_args!(
            "cmsgpack unpacks what is nested at most {UNPACKED_DEPTH_MAX} deep"
        )),
        decode::Error::InvalidMarkerRead(_) | decode::Error::InvalidDataRead(_) => {
            Error::runtime("Missing bytes in input.")
        }
    }
}

fn check_size(bytes: usize) -> mlua::Result<usize> {
    let too_large = || super::limit(format_args!("cmsgpack takes at most {BYTES_MAX} bytes"));
    (bytes <= BYTES_MAX).then_some(bytes).ok_or_else(too_large)
}

fn to_lua(lua: &Lua, packed: Packed) -> mlua::Result<Value> {
    Ok(match packed {
        Packed::Nil => Value::Nil,
        Packed::Boolean(it) => Value::Boolean(it),
        Packed::Integer(_) | Packed::F32(_) | Packed::F64(_) => {
            Value::Number(packed.as_f64().unwrap_or_default())
        }
        Packed::String(text) => Value::String(lua.create_string(text.as_bytes())?),
        Packed::Binary(bytes) => Value::String(lua.create_string(bytes)?),
        Packed::Array(elements) => {
            let table = lua.create_table()?;
            (1..)
                .zip(elements)
                .try_for_each(|(at, it): (u32, _)| table.raw_set(at, to_lua(lua, it)?))?;
            Value::Table(table)
        }
        Packed::Map(pairs) => {
            let table = lua.create_table()?;
            pairs
                .into_iter()
                .try_for_each(|(key, it)| table.raw_set(to_lua(lua, key)?, to_lua(lua, it)?))?;
            Value::Table(table)
        }
        Packed::Ext(..) => return Err(Error::runtime("Bad data format in input.")),
    })
}

fn write(value: &Value, depth: usize, bytes: &mut Vec<u8>) -> mlua::Result<()> {
    let plain = match *value {
        Value::Table(ref table) if depth < DEPTH_MAX => {
            return write_table(table, depth + 1, bytes);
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
fn write_table(table: &Table, depth: usize, bytes: &mut Vec<u8>) -> mlua::Result<()> {
    let (mut last, mut count) = (Some(0), 0_u32);
    table.for_each(|key: Value, _: Value| {
        count += 1;
        last = last.zip(key.as_integer().filter(|it| *it > 0)).map(|(last, it)| last.max(it));
        Ok(())
    })?;
    check_size(bytes.len())?;
    if last == Some(count.into()) {
        rmp::encode::write_array_len(bytes, count).map_err(Error::external)?;
        return (1..=count).try_for_each(|at| write(&table.raw_get(at)?, depth, bytes));
    }
    rmp::encode::write_map_len(bytes, count).map_err(Error::external)?;
    table.for_each(|key: Value, it: Value| {
        write(&key, depth, bytes).and_then(|()| write(&it, depth, bytes))
    })
}
