//! An app's own block of the configuration.

use std::fmt::Display;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::problem::ConfigProblem;

/// A block of the configuration file, with its defaults, its check, and what a reload changes.
///
/// The block is read like the others. A variable such as `PEER_RING_SHOP_CART_TTL_MS` overrides a field, and an unknown
/// field is an error. A field whose name ends in `_ms` also takes `2s`, and one with `bytes` in its name takes `64MiB`.
/// Variables and reloads serialise the block and read it back, so a file whose block does not survive that is refused.
///
/// - Under `flatten` and in an internally tagged enum, serde ignores an unknown field, and a number cannot have a unit.
/// - A variable can set only a field that `--print-config` shows: none inside an option, enum or map entry that is not set,
///   and none that `skip_serializing_if` leaves out.
/// - A file that sets a `skip_serializing` field is refused, since a reload would reset it.
/// - The keys of maps must be text.
/// - `RELOADED` and `SECRETS` use serde's names, and name an inner field as `mail.password`. If `mail` is a map, the password of
///   each entry is hidden. If it is a list, the whole list is.
///
/// ```
/// use peer_ring_server::{Problems, Section};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Default, PartialEq, Serialize, Deserialize)]
/// #[serde(default)] // so that a file or a variable may give one field alone
/// struct Shop {
///     cart_ttl_ms: Option<u64>,
///     payment_key: Option<String>,
/// }
///
/// impl Section for Shop {
///     const NAME: &'static str = "shop";
///     const RELOADED: &'static [&'static str] = &["cart_ttl_ms"];
///     const SECRETS: &'static [&'static str] = &["payment_key"];
///
///     fn check(&self, problems: &mut Problems) {
///         if self.cart_ttl_ms == Some(0) {
///             problems.add("cart_ttl_ms", "0 is not above 0");
///         }
///     }
/// }
/// ```
pub trait Section:
    Default + PartialEq + Serialize + DeserializeOwned + Send + Sync + 'static
{
    /// The name of the block.
    const NAME: &'static str;

    /// The dotted paths of the fields and inner blocks that a reload applies; see
    /// [`AppHandle::settings`](crate::AppHandle::settings). The others need a restart.
    const RELOADED: &'static [&'static str] = &[];

    /// The dotted paths of the fields that `--print-config`, `config show` and the log hide. They have serde's names,
    /// and leave out the keys of maps: `accounts.pin` also means `accounts.ann.pin`. A list on the path is hidden as a
    /// whole.
    const SECRETS: &'static [&'static str] = &[];

    /// Reports what is wrong. A node does not start with a problem, and a reload with one changes nothing.
    fn check(&self, problems: &mut Problems) {
        let _ = problems;
    }
}

/// The problems of one [`Section`].
#[derive(Debug)]
pub struct Problems {
    pub(super) section: &'static str,
    pub(super) found: Vec<ConfigProblem>,
}

impl Problems {
    /// Adds a problem of `field`, which is a dotted path within the block.
    pub fn add(&mut self, field: &str, problem: impl Display) {
        self.found.push(ConfigProblem::new(format!("{}.{field}", self.section), problem));
    }
}
