//! The supported Redis commands: their names, arities and metadata.

mod list;

pub use list::{ALL, Name};
use list::{ROWS, find_upper};

pub use peer_ring_fronts::resp::spec::{CommandGroup, CommandSpec, KeyPositions};

use peer_ring_fronts::resp::flags::Flags;

/// The longest name, in bytes.
const NAME_BYTES_MAX: usize = 16;

impl Name {
    /// Looks up a command by name, ignoring case.
    #[inline]
    pub fn find(name: &[u8]) -> Option<Self> {
        let mut upper = [0; NAME_BYTES_MAX];
        let upper = upper.get_mut(..name.len())?;
        for (upper, byte) in upper.iter_mut().zip(name) {
            *upper = byte.to_ascii_uppercase();
        }
        find_upper(upper)
    }

    /// The command's metadata.
    pub fn row(self) -> &'static CommandSpec {
        &ROWS[self as usize]
    }

    /// Whether it writes a collection, and shows nothing of what that holds.
    pub fn is_blind(self) -> bool {
        use Name::*;
        matches!(self, Lpush | Rpush | Lpushx | Rpushx | Lset | Linsert | Lrem | Ltrim)
            || matches!(self, Hset | Hmset | Hsetnx | Hdel | Sadd | Srem | Zadd | Zrem)
            || matches!(self, Zremrangebyrank | Zremrangebyscore | Zremrangebylex)
            || matches!(self, Xadd | Xack | Xdel | Xtrim | Xgroup | Xsetid)
    }

    /// Whether a consumer needs it to empty a collection, so that it must work when memory is short.
    pub fn drains(self) -> bool {
        matches!(self, Self::Lmove | Self::Blmove | Self::Rpoplpush | Self::Brpoplpush)
            || !self.row().flags.has(Flags::DENYOOM) && self != Self::Xgroup
    }

    /// Whether the command accepts `count` arguments, including its name.
    #[inline]
    pub fn takes(self, count: usize) -> bool {
        self.row().takes(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_found_in_any_case() {
        for &name in ALL {
            let row = name.row();
            assert_eq!(Name::find(row.name.as_bytes()), Some(name));
            assert_eq!(Name::find(row.name.to_uppercase().as_bytes()), Some(name));
        }
        assert_eq!(Name::find(b"gEt"), Some(Name::Get));
        assert_eq!(Name::find(b""), None);
        assert_eq!(Name::find(b"GETX"), None);
        assert_eq!(Name::find(b"PEXPIRETIMES"), None);
    }

    #[test]
    fn the_list_is_in_the_order_of_names() {
        assert!(ROWS.windows(2).all(|pair| pair[0].name < pair[1].name));
    }

    #[test]
    fn the_readme_lists_every_command_and_no_other() {
        let readme = include_str!("../../../README.md");
        let (_, section) = readme.split_once("\n## Redis commands\n").unwrap();
        let (table, _) = section.split_once("\n### ").unwrap();
        let listed = table.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next());
        let wanted = |of_collections| {
            let rows =
                ROWS.iter().filter(move |row| row.group.is_of_collections() == of_collections);
            rows.map(|row| row.name.to_uppercase()).collect::<Vec<_>>()
        };
        assert_eq!(listed.collect::<Vec<_>>(), wanted(false));
        let (_, section) =
            include_str!("../../../COLLECTIONS.md").split_once("\n## Commands\n").unwrap();
        let rows = section.lines().skip(1).take_while(|line| line.starts_with('|'));
        let mut listed: Vec<_> = rows.flat_map(|row| row.split('`').skip(1).step_by(2)).collect();
        listed.sort_unstable();
        assert_eq!(listed, wanted(true));
    }

    #[test]
    fn arity_counts_the_name() {
        assert!(Name::Get.takes(2) && !Name::Get.takes(3) && !Name::Get.takes(1));
        assert!(Name::Del.takes(2) && Name::Del.takes(9) && !Name::Del.takes(1));
    }
}
