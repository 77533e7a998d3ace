//! Change functions: JSON expressions that compute a register's next value.
//!
//! An array is an operation, an object is computed field by field, and anything else stands for itself.
//! There are no loops and no effects, so a node can run any function that it is sent.

use serde_json::{Value, json};

/// The limit on the JSON that one run copies.
const BYTES_MAX: usize = 1 << 20;

/// The operations, with their numbers of arguments.
const OPERATIONS: [(&str, usize); 10] = [
    ("state", 0),
    ("params", 0),
    ("quote", 1),
    ("fail", 1),
    ("get", 2),
    ("or", 2),
    ("=", 2),
    ("<", 2),
    ("+", 2),
    ("if", 3),
];

/// The functions that every node knows.
pub fn built_in(name: &str) -> Option<Value> {
    let version = json!(["or", ["get", ["state"], "ver"], 0]);
    Some(match name {
        "read" => json!(["state"]),
        "init" => json!(["or", ["state"], ["params"]]),
        "set" => json!(["params"]),
        "inc" => json!(["+", ["or", ["state"], 0], ["or", ["params"], 1]]),
        "delete" => Value::Null,
        "cas" => json!([
            "if", ["=", version, ["get", ["params"], "ver"]],
            {"ver": ["+", version, 1], "val": ["get", ["params"], "val"]},
            ["fail", "the version differs"]
        ]),
        _ => return None,
    })
}

/// The read that goes with `cas`: a new register has the version 0. A client may register another under its name.
pub fn versioned_read(name: &str) -> Option<Value> {
    (name == "get").then(|| json!(["or", ["state"], {"ver": 0, "val": null}]))
}

/// Whether `function` is well-formed.
pub fn is_valid(function: &Value) -> bool {
    match function {
        Value::Array(parts) => parts.split_first().is_some_and(|(name, arguments)| {
            OPERATIONS.iter().any(|(known, count)| name == known && *count == arguments.len())
                && (name == "quote" || arguments.iter().all(is_valid))
        }),
        Value::Object(fields) => fields.values().all(is_valid),
        _ => true,
    }
}

/// The value that follows `state`. `null` is no value.
pub fn run(function: &Value, state: &Value, params: &Value) -> Result<Value, String> {
    Run { state, params, room: BYTES_MAX }.compute(function)
}

struct Run<'a> {
    state: &'a Value,
    params: &'a Value,
    room: usize,
}

impl Run<'_> {
    fn compute(&mut self, function: &Value) -> Result<Value, String> {
        let (name, arguments) = match function {
            Value::Array(parts) if !parts.is_empty() => {
                (parts[0].as_str().unwrap_or_default(), &parts[1..])
            }
            Value::Object(fields) => {
                return fields
                    .iter()
                    .map(|(name, it)| Ok((name.clone(), self.compute(it)?)))
                    .collect();
            }
            _ => return self.copy(function),
        };
        Ok(match (name, arguments) {
            ("state", []) => self.copy(self.state)?,
            ("params", []) => self.copy(self.params)?,
            ("quote", [value]) => self.copy(value)?,
            ("fail", [why]) => {
                return Err(why.as_str().map_or_else(|| why.to_string(), str::to_owned));
            }
            ("get", [object, Value::String(field)]) => {
                self.compute(object)?.get(field).cloned().unwrap_or_default()
            }
            ("or", [first, second]) => match self.compute(first)? {
                Value::Null => self.compute(second)?,
                value => value,
            },
            ("=", [left, right]) => (self.compute(left)? == self.compute(right)?).into(),
            ("<", [left, right]) => (self.integer(left)? < self.integer(right)?).into(),
            ("+", [left, right]) => self
                .integer(left)?
                .checked_add(self.integer(right)?)
                .ok_or("the sum overflows")?
                .into(),
            ("if", [test, then, otherwise]) => {
                let holds = self.compute(test)? == true;
                self.compute(if holds { then } else { otherwise })?
            }
            _ => return Err(format!("{function} is no operation")),
        })
    }

    fn integer(&mut self, function: &Value) -> Result<i64, String> {
        let value = self.compute(function)?;
        value.as_i64().ok_or_else(|| format!("{value} is not an integer"))
    }

    fn copy(&mut self, value: &Value) -> Result<Value, String> {
        let left = self.room.checked_sub(value.to_string().len());
        self.room = left.ok_or(format!("a function copies at most {BYTES_MAX} bytes"))?;
        Ok(value.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(name: &str, state: Value, params: Value) -> Result<Value, String> {
        let function = built_in(name).unwrap();
        assert!(is_valid(&function));
        run(&function, &state, &params)
    }

    #[test]
    fn the_built_in_functions_do_what_they_are_called() {
        assert_eq!(after("read", json!([1]), json!(2)), Ok(json!([1])));
        assert_eq!(after("init", json!(1), json!(2)), Ok(json!(1)));
        assert_eq!(after("init", json!(null), json!(2)), Ok(json!(2)));
        assert_eq!(after("set", json!(1), json!(2)), Ok(json!(2)));
        assert_eq!(after("inc", json!(null), json!(null)), Ok(json!(1)));
        assert_eq!(after("inc", json!("a"), json!(1)), Err("\"a\" is not an integer".into()));
        assert_eq!(after("delete", json!(1), json!(null)), Ok(json!(null)));
        let first = json!({"ver": 0, "val": "a"});
        assert_eq!(after("cas", json!(null), first.clone()), Ok(json!({"ver": 1, "val": "a"})));
        assert_eq!(after("cas", json!({"ver": 1}), first), Err("the version differs".into()));
    }

    #[test]
    fn a_function_cannot_blow_a_value_up() {
        let (twice, large) =
            (json!({"a": ["state"], "b": ["state"]}), json!("x".repeat(BYTES_MAX / 2)));
        assert!(run(&twice, &large, &Value::Null).unwrap_err().contains("copies at most"));
    }
}
