//! `cjson.encode` and `cjson.decode`.

use std::io::Write;

use mlua::{Error, Lua, Table, Value};

use super::budget::Budget;

/// The deepest nesting that is encoded.
const DEPTH_MAX: usize = 128;
/// The deepest nesting that `serde_json` decodes.
const DECODED_DEPTH_MAX: usize = 127;
/// The longest text.
const BYTES_MAX: usize = 4 << 20;

pub(super) fn encode(lua: &Lua, value: Value) -> mlua::Result<mlua::LuaString> {
    let mut text = Vec::new();
    write(lua, &value, 0, &mut text)?;
    lua.create_string(text)
}

pub(super) fn decode(lua: &Lua, text: &[u8], budget: &Budget) -> mlua::Result<Value> {
    check_size(text.len(), 0)?;
    // `serde_json` tells its errors apart only by their messages.
    let why = match serde_json::from_slice(text) {
        Ok(json) => return to_lua(lua, &json),
        Err(cause) => cause.to_string(),
    };
    if why.starts_with("recursion limit") {
        return Err(super::limit(format_args!(
            "cjson decodes what is nested at most {DECODED_DEPTH_MAX} deep"
        )));
    }
    if redis_may_decode(text, &why) {
        budget.note_missed();
    }
    Err(Error::runtime(format_args!("cjson.decode: {why}")))
}

/// Whether Redis may accept this text, which is not JSON. Redis takes any bytes in a string and any number that C
/// reads, and it stops reading at a zero byte.
fn redis_may_decode(text: &[u8], why: &str) -> bool {
    let has =
        |word: &str| text.windows(word.len()).any(|it| it.eq_ignore_ascii_case(word.as_bytes()));
    ["unicode", "control character", "number"].iter().any(|it| why.contains(it))
        || ["nan", "inf", "0x", "+", "\0"].into_iter().any(has)
        || text.ends_with(b".")
}

fn check_size(bytes: usize, depth: usize) -> mlua::Result<()> {
    if bytes <= BYTES_MAX && depth <= DEPTH_MAX {
        return Ok(());
    }
    Err(super::limit(format_args!(
        "cjson takes at most {BYTES_MAX} bytes, nested at most {DEPTH_MAX} deep"
    )))
}

fn to_lua(lua: &Lua, json: &serde_json::Value) -> mlua::Result<Value> {
    use serde_json::Value as Json;
    Ok(match json {
        Json::Null => Value::NULL,
        Json::Bool(it) => Value::Boolean(*it),
        Json::Number(it) => Value::Number(it.as_f64().unwrap_or_default()),
        Json::String(it) => Value::String(lua.create_string(it)?),
        Json::Array(elements) => {
            let table = lua.create_table()?;
            elements.iter().try_for_each(|it| table.raw_push(to_lua(lua, it)?))?;
            Value::Table(table)
        }
        Json::Object(fields) => {
            let table = lua.create_table()?;
            fields.iter().try_for_each(|(name, it)| table.raw_set(&name[..], to_lua(lua, it)?))?;
            Value::Table(table)
        }
    })
}

fn write(lua: &Lua, value: &Value, depth: usize, text: &mut Vec<u8>) -> mlua::Result<()> {
    check_size(text.len(), depth)?;
    match value {
        Value::Nil | Value::LightUserData(_) => text.extend(b"null"),
        Value::Boolean(it) => write!(text, "{it}")?,
        // Fourteen digits, as Lua prints a number.
        Value::Integer(_) | Value::Number(_) if value.as_f64().is_none_or(f64::is_finite) => {
            let digits = lua.coerce_string(value.clone())?;
            digits.iter().for_each(|it| text.extend(it.as_bytes().iter()));
        }
        Value::String(it) => write_string(&it.as_bytes(), text)?,
        Value::Table(table) => write_table(lua, table, depth + 1, text)?,
        _ => return Err(Error::runtime(format_args!("Cannot serialise {}", value.type_name()))),
    }
    Ok(())
}

/// A table whose keys are positive integers is an array, unless it is empty.
fn write_table(lua: &Lua, table: &Table, depth: usize, text: &mut Vec<u8>) -> mlua::Result<()> {
    let (mut last, mut count) = (Some(0), 0);
    table.for_each(|key: Value, _: Value| {
        count += 1;
        last = last.zip(key.as_integer().filter(|it| *it > 0)).map(|(last, it)| last.max(it));
        Ok(())
    })?;
    if let Some(last @ 1..) = last {
        if last > 10 && last > 2 * count {
            return Err(Error::runtime("Cannot serialise table: excessively sparse array"));
        }
        for index in 1..=last {
            text.push(if index == 1 { b'[' } else { b',' });
            write(lua, &table.raw_get(index)?, depth, text)?;
        }
        text.push(b']');
        return Ok(());
    }
    text.push(b'{');
    table.for_each(|key: mlua::LuaString, value: Value| {
        write_string(&key.as_bytes(), text)?;
        text.push(b':');
        write(lua, &value, depth, text).map(|()| text.push(b','))
    })?;
    text.pop_if(|last| *last == b',');
    text.push(b'}');
    Ok(())
}

fn write_string(bytes: &[u8], text: &mut Vec<u8>) -> mlua::Result<()> {
    check_size(text.len() + bytes.len(), 0)?;
    text.push(b'"');
    for byte in bytes {
        match byte {
            b'"' | b'\\' | b'/' => text.extend([b'\\', *byte]),
            b'\n' | b'\r' | b'\t' => text.extend(byte.escape_ascii()),
            ..0x20 | 0x7f => write!(text, "\\u{byte:04x}")?,
            _ => text.push(*byte),
        }
    }
    text.push(b'"');
    Ok(())
}
