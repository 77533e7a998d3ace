//! The table of all Redis commands, which is made from the rows of their families while compiling.

use crate::open_collection::Store;
use crate::redis::call::Call;
use crate::redis::collections::{algebra, group, hash, list, pending, range, set, sorted, stream};
use crate::redis::row::{Handler, Row};
use crate::redis::{CommandError, Value, Words, bitmaps, keys, server, strings};

const FAMILIES: &[&[Row]] = &[
    algebra::OF_SETS,
    algebra::OF_SORTED_SETS,
    bitmaps::ROWS,
    group::ROWS,
    hash::ROWS,
    keys::ROWS,
    list::ROWS,
    pending::ROWS,
    range::ROWS,
    server::CONNECTION,
    server::SCRIPTING,
    server::SERVER,
    server::SESSIONS,
    server::TRANSACTIONS,
    set::ROWS,
    sorted::ROWS,
    stream::ROWS,
    strings::ROWS,
];

const COUNT: usize = {
    let (mut count, mut family) = (0, 0);
    while family < FAMILIES.len() {
        (count, family) = (count + FAMILIES[family].len(), family + 1);
    }
    count
};

/// The longest name, in bytes.
const NAME_BYTES_MAX: usize = 24;

/// The size of [`BY_HASH`]. It is mostly empty, so that a look-up seldom compares more than one name.
const SLOTS: usize = 2_048;

/// All commands, in the order of their names.
pub static ROWS: [Row; COUNT] = {
    let (mut rows, mut count, mut family) = ([FAMILIES[0][0]; COUNT], 0, 0);
    while family < FAMILIES.len() {
        let mut rest = FAMILIES[family];
        while let [row, later @ ..] = rest {
            let mut at = count;
            while at > 0 && is_before(row.spec.name.as_bytes(), rows[at - 1].spec.name.as_bytes()) {
                rows[at] = rows[at - 1];
                at -= 1;
            }
            (rows[at], count, rest) = (*row, count + 1, later);
        }
        family += 1;
    }
    while count > 0 {
        count -= 1;
        rows[count].index = count;
    }
    rows
};

/// The index of each row, in the first free slot from that of its name on. A free slot has no valid index.
static BY_HASH: [u16; SLOTS] = {
    let (mut slots, mut index) = ([u16::MAX; SLOTS], 0);
    while index < COUNT {
        let name = ROWS[index].spec.name.as_bytes();
        assert!(name.len() <= NAME_BYTES_MAX, "a command's name is too long");
        let mut slot = slot_of(name);
        while slots[slot] != u16::MAX {
            slot = (slot + 1) % SLOTS;
        }
        (slots[slot], index) = (index as u16, index + 1);
    }
    slots
};

/// The most common commands, which a session knows without a look-up.
pub static GET: &Row = named("get");
pub static SET: &Row = named("set");

/// Looks up a command by name, ignoring case.
#[inline]
pub fn find(name: &[u8]) -> Option<&'static Row> {
    if name.len() > NAME_BYTES_MAX {
        return None;
    }
    let mut slot = slot_of(name);
    loop {
        let row = ROWS.get(usize::from(BY_HASH[slot]))?;
        let lower = row.spec.name.as_bytes();
        if lower.len() == name.len()
            && lower.iter().zip(name).all(|(own, given)| *own == given.to_ascii_lowercase())
        {
            return Some(row);
        }
        slot = (slot + 1) % SLOTS;
    }
}

/// A command that the store itself names.
///
/// # Panics
/// If there is none of this name.
pub const fn named(name: &str) -> &'static Row {
    let mut slot = slot_of(name.as_bytes());
    loop {
        assert!(BY_HASH[slot] != u16::MAX, "the store names only its own commands");
        let row = &ROWS[BY_HASH[slot] as usize];
        if row.spec.name.eq_ignore_ascii_case(name) {
            return row;
        }
        slot = (slot + 1) % SLOTS;
    }
}

impl Words {
    /// Its command; `None` if this release lacks it.
    pub(crate) fn row(&self) -> Option<&'static Row> {
        self.name
            .or_else(|| find(self.words.first()?).filter(|row| row.spec.takes(self.words.len())))
    }

    /// Runs a command on collections.
    pub(crate) fn run(&self, store: &dyn Store) -> Result<Value, CommandError> {
        let row =
            self.row().ok_or(CommandError::Said("the owner of this key lacks this command"))?;
        self.run_as(row, store)
    }

    /// The same, if its command has been looked up.
    pub(crate) fn run_as(
        &self,
        row: &'static Row,
        store: &dyn Store,
    ) -> Result<Value, CommandError> {
        let (Handler::Run(run), Some(kind)) = (row.handler, row.kind()) else {
            return Err(CommandError::Syntax);
        };
        run(Call { store, row, kind, words: &self.words })
    }
}

/// It is the same for a name in any case.
#[inline]
const fn slot_of(mut name: &[u8]) -> usize {
    let mut hash: usize = 0;
    while let [byte, rest @ ..] = name {
        (hash, name) = (hash.wrapping_mul(33).wrapping_add((*byte | 0x20) as usize), rest);
    }
    hash % SLOTS
}

const fn is_before(one: &[u8], other: &[u8]) -> bool {
    match (one, other) {
        ([], []) => panic!("two rows have the same name"),
        ([], _) => true,
        (_, []) => false,
        ([first, one @ ..], [second, other @ ..]) if *first == *second => is_before(one, other),
        ([first, ..], [second, ..]) => *first < *second,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_found_in_any_case() {
        for (index, row) in ROWS.iter().enumerate() {
            assert_eq!(row.index, index);
            assert_eq!(find(row.spec.name.as_bytes()), Some(row));
            assert_eq!(find(row.spec.name.to_uppercase().as_bytes()), Some(row));
        }
        assert_eq!(find(b"gEt").map(|row| row.spec.name), Some("get"));
        assert_eq!(find(b""), None);
        assert_eq!(find(b"GETX"), None);
        assert_eq!(find(b"PEXPIRETIMES"), None);
    }

    #[test]
    fn the_list_is_in_the_order_of_names() {
        assert!(ROWS.windows(2).all(|pair| pair[0].spec.name < pair[1].spec.name));
    }

    #[test]
    fn the_manual_lists_every_command_and_no_other() {
        let page = include_str!("../../../../../docs/redis.md");
        let (_, section) = page.split_once("\n## Redis commands\n").unwrap();
        let list = section.split("\n\n").find(|paragraph| paragraph.starts_with('`')).unwrap();
        let listed = list.split('`').skip(1).step_by(2);
        let wanted = |of_collections| {
            let rows = ROWS.iter().filter(move |row| row.kind().is_some() == of_collections);
            rows.map(|row| row.spec.name.to_uppercase()).collect::<Vec<_>>()
        };
        assert_eq!(listed.collect::<Vec<_>>(), wanted(false));
        let (_, section) = include_str!("../../../../../docs/collections.md")
            .split_once("\n## Commands\n")
            .unwrap();
        let rows = section.lines().skip(1).take_while(|line| line.starts_with('|'));
        let mut listed: Vec<_> = rows.flat_map(|row| row.split('`').skip(1).step_by(2)).collect();
        listed.sort_unstable();
        assert_eq!(listed, wanted(true));
    }

    #[test]
    fn arity_counts_the_name() {
        let (get, del) = (named("get").spec, named("del").spec);
        assert!(get.takes(2) && !get.takes(3) && !get.takes(1));
        assert!(del.takes(2) && del.takes(9) && !del.takes(1));
    }
}
