//! The arithmetic of `INCRBYFLOAT`.
//!
//! Redis adds with 80 bits and prints 17 decimals, so 0.1 + 0.2 is 0.3 there. With 64 bits it would be
//! 0.30000000000000004. So numbers with up to 17 decimals are added exactly, and only others as `f64`.

use crate::redis::CommandError;

const DECIMALS: u32 = 17;
const ONE: i128 = 10_i128.pow(DECIMALS);

/// The sum of two numbers, all three as text.
pub(super) fn sum(one: &[u8], other: &[u8]) -> Result<String, CommandError> {
    let (one, other) = (number(one)?, number(other)?);
    let exact = || fixed(one.0)?.checked_add(fixed(other.0)?);
    if let Some(sum) = exact() {
        let (sign, size) = (if sum < 0 { "-" } else { "" }, sum.unsigned_abs());
        let text = format!("{sign}{}.{:017}", size / ONE.unsigned_abs(), size % ONE.unsigned_abs());
        return Ok(trimmed(&text).to_owned());
    }
    match one.1 + other.1 {
        sum if !sum.is_finite() => Err(CommandError::NotFinite),
        sum if sum.abs() >= 1.0 => Ok(sum.to_string()),
        sum if sum.abs() < 5e-18 => Ok("0".to_owned()),
        sum => Ok(trimmed(&format!("{sum:.17}")).to_owned()),
    }
}

/// A number's text, and its value.
fn number(bytes: &[u8]) -> Result<(&str, f64), CommandError> {
    let text = std::str::from_utf8(bytes).map_err(|_| CommandError::NotAFloat)?;
    let value = text.parse().ok().filter(|value: &f64| !value.is_nan());
    Ok((text, value.ok_or(CommandError::NotAFloat)?))
}

/// A valid number in units of the last decimal, if that is exact.
fn fixed(text: &str) -> Option<i128> {
    let (digits, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let shift = exponent.parse::<i64>().ok()?.checked_add(DECIMALS.into())?;
    let shift = u32::try_from(shift.checked_sub(fraction.len().try_into().ok()?)?).ok()?;
    [whole, fraction].concat().parse::<i128>().ok()?.checked_mul(10_i128.checked_pow(shift)?)
}

fn trimmed(decimal: &str) -> &str {
    decimal.trim_end_matches('0').trim_end_matches('.')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimals_add_up_exactly() {
        for (one, other, wanted) in [
            ("0.1", "0.2", "0.3"),
            ("5.0e3", "2.0e2", "5200"),
            ("-.5", "+0.25", "-0.25"),
            ("10", "-10.0", "0"),
            ("1e22", "1e22", "20000000000000000000000"),
            ("1e-30", "0", "0"),
        ] {
            assert_eq!(sum(one.as_bytes(), other.as_bytes()).unwrap(), wanted);
        }
    }

    #[test]
    fn what_is_no_finite_number_is_refused() {
        for text in ["", " 1", "1 ", "nan", "1,5"] {
            assert_eq!(sum(b"1", text.as_bytes()), Err(CommandError::NotAFloat), "{text:?}");
        }
        assert_eq!(sum(b"1", b"inf"), Err(CommandError::NotFinite));
    }
}
