//! Counts the records that a change writes, and their bytes. A record that is written again counts once, with its
//! last size.

use std::collections::BTreeMap;

use smallvec::SmallVec;

/// A number of records, and their bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Total {
    pub records: usize,
    pub bytes: usize,
}

/// The hash of a record's key, and the record's size.
type Write = (u64, usize);

/// Most changes are far from their limits. So writes are only listed, until it matters which of them are of one record.
#[derive(Default)]
pub(super) struct Tally {
    /// The size of each record by its hash, without the writes in `listed`.
    sizes: BTreeMap<u64, usize>,
    listed: SmallVec<[Write; 4]>,
    /// It counts each listed write as a record of its own.
    at_most: Total,
}

impl Tally {
    /// Counts all of these writes, which are of different records, or none if the total would not fit.
    #[inline]
    pub fn admit(
        &mut self,
        writes: impl Iterator<Item = Write>,
        fits: impl Fn(Total) -> bool,
    ) -> bool {
        let (before, mut at_most) = (self.listed.len(), self.at_most);
        for (hash, bytes) in writes {
            self.listed.push((hash, bytes));
            at_most = Total { records: at_most.records + 1, bytes: at_most.bytes + bytes };
        }
        if fits(at_most) {
            self.at_most = at_most;
            return true;
        }
        let writes: Vec<_> = self.listed.drain(before..).collect();
        let mut total = self.total();
        for (hash, bytes) in &writes {
            let replaced = self.sizes.get(hash);
            total.records += usize::from(replaced.is_none());
            total.bytes = (total.bytes + bytes).saturating_sub(replaced.copied().unwrap_or(0));
        }
        let is_admitted = fits(total);
        if is_admitted {
            self.sizes.extend(writes);
            self.at_most = total;
        }
        is_admitted
    }

    /// What has been written so far.
    pub fn total(&mut self) -> Total {
        for (hash, bytes) in self.listed.drain(..) {
            if let Some(replaced) = self.sizes.insert(hash, bytes) {
                self.at_most.records -= 1;
                self.at_most.bytes = self.at_most.bytes.saturating_sub(replaced);
            }
        }
        self.at_most
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn total_of(sizes: &BTreeMap<u64, usize>) -> Total {
        Total { records: sizes.len(), bytes: sizes.values().sum() }
    }

    fn config() -> ProptestConfig {
        let rng_seed = proptest::test_runner::RngSeed::Fixed(3);
        ProptestConfig { rng_seed, ..ProptestConfig::default() }
    }

    proptest! {
        #![proptest_config(config())]

        #[test]
        fn it_admits_what_a_map_of_the_last_sizes_has_room_for(
            steps in prop::collection::vec(prop::collection::btree_map(0_u64..16, 0_usize..50, 0..4), 0..40),
        ) {
            let fits = |total: Total| total.records <= 12 && total.bytes <= 300;
            let (mut tally, mut model) = (Tally::default(), BTreeMap::new());
            for writes in steps {
                let after = model.clone().into_iter().chain(writes.clone()).collect();
                assert_eq!(tally.admit(writes.into_iter(), fits), fits(total_of(&after)));
                model = if fits(total_of(&after)) { after } else { model };
            }
            assert_eq!(tally.total(), total_of(&model));
        }
    }
}
