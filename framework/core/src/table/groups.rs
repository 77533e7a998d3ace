//! The groups of records that have a [quota](crate::app::Quota), and how a table counts their bytes.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::table::{HeldRecord, RECORD_OVERHEAD_BYTES};

/// A limit on the size of a group of records, on each node. At the limit, commands that would add data
/// to the group are refused. If it is a [cache](crate::app::App::cache_prefixes), its keys are evicted instead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quota {
    /// The prefixes of the group's keys. None may begin with another, of any group.
    pub prefixes: Vec<Vec<u8>>,
    /// The limit on the bytes of keys and values, with 80 more for each record.
    pub bytes_max: u64,
}

/// Prefixes of table keys in order, each with the number of its group.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Groups {
    prefixes: Vec<(Box<[u8]>, usize)>,
    /// The first group whose values do not count, if any.
    keys_only_from: Option<usize>,
}

impl Groups {
    /// The groups of `quotas`, numbered in their order.
    #[must_use]
    pub fn of<'a>(quotas: impl IntoIterator<Item = (usize, &'a Quota)>) -> Self {
        let mut prefixes = Vec::new();
        for (group, quota) in quotas {
            prefixes.extend(quota.prefixes.iter().map(|prefix| (prefix[..].into(), group)));
        }
        prefixes.sort_unstable();
        Self { prefixes, keys_only_from: None }
    }

    /// The same groups, of which those from `first` on count without their values.
    #[must_use]
    pub(crate) fn keys_only_from(self, first: Option<usize>) -> Self {
        Self { keys_only_from: first, ..self }
    }

    /// The group of `key`, if it has one.
    #[must_use]
    #[inline]
    pub fn find(&self, key: &[u8]) -> Option<usize> {
        let at = self.prefixes.partition_point(|(prefix, _)| **prefix <= *key).checked_sub(1)?;
        let (prefix, group) = &self.prefixes[at];
        key.starts_with(prefix).then_some(*group)
    }

    pub(crate) fn prefixes(&self) -> impl Iterator<Item = &[u8]> {
        self.prefixes.iter().map(|(prefix, _)| &**prefix)
    }
}

/// The growth of a table's groups that its shard has not taken yet.
#[derive(Default)]
pub(super) struct Meter {
    /// `None` if there is no group.
    pub groups: Option<Arc<Groups>>,
    growth: Vec<(usize, i64)>,
    /// What the shard has taken, by group.
    taken: BTreeMap<usize, i64>,
}

impl Meter {
    pub fn of(groups: Option<Arc<Groups>>) -> Self {
        Self { groups, ..Self::default() }
    }

    pub fn take_growth(&mut self, add: &mut dyn FnMut(usize, i64)) {
        for (group, bytes) in self.growth.drain(..) {
            *self.taken.entry(group).or_default() += bytes;
            add(group, bytes);
        }
    }

    /// Makes `growth`, which was taken, growth again.
    pub fn give_back(&mut self, growth: Vec<(usize, i64)>) {
        growth.iter().for_each(|(group, bytes)| *self.taken.entry(*group).or_default() -= bytes);
        self.growth.extend(growth);
    }

    /// Makes all bytes growth again, for a shard that has not counted them.
    pub fn recount(&mut self) {
        self.growth.extend(std::mem::take(&mut self.taken));
    }

    /// Counts a record `by` times. Tombstones do not count, so that a delete makes room at once.
    #[inline]
    pub fn count(&mut self, key: &[u8], record: HeldRecord<'_>, by: i64) {
        let Some(groups) = &self.groups else { return };
        let Some(group) = groups.find(key) else { return };
        let counts_value = groups.keys_only_from.is_none_or(|first| group < first);
        let bytes = (key.len() + record.value_bytes() * usize::from(counts_value)) as u64
            + RECORD_OVERHEAD_BYTES;
        let bytes = bytes.cast_signed() * by * i64::from(record.value.is_some());
        match self.growth.last_mut() {
            Some((last, sum)) if *last == group => *sum += bytes,
            Some(_) | None => self.growth.push((group, bytes)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_in_the_group_whose_prefix_it_is_or_begins_with() {
        let quotas = [b"d", b"b"].map(|it| Quota { prefixes: vec![it.to_vec()], bytes_max: 1 });
        let groups = Groups::of(quotas.iter().enumerate());
        let found = ["a", "b", "bz", "c", "d", "e"].map(|key| groups.find(key.as_bytes()));
        assert_eq!(found, [None, Some(1), Some(1), None, Some(0), None]);
    }

    #[test]
    fn a_recount_gives_each_byte_once_though_some_were_given_back() {
        let (mut meter, mut sum) = (Meter { growth: vec![(0, 100)], ..Meter::default() }, 0);
        meter.take_growth(&mut |_, _| {});
        meter.give_back(vec![(0, 30)]);
        meter.recount();
        meter.take_growth(&mut |_, bytes| sum += bytes);
        assert_eq!(sum, 100);
    }
}
