//! Where in a log file the entries of each slice are, so that a later reading passes over the others' large values.

use std::ops::Range;

/// Frames share a stretch until it has this size, which bounds the number of stretches.
const BYTES_MIN: u64 = 4 * 1024;
/// Frames for the same slices share one up to this size, and so one read.
const BYTES_MAX: u64 = 128 * 1024;

/// Runs of whole frames, in order. Each has a bit for every slice that it has entries of; slices may share a bit.
#[derive(Default)]
pub(super) struct Stretches(Vec<(Range<u64>, u64)>);

impl Stretches {
    /// Notes an entry of the frame at `frame`, which is for one slice or for all.
    pub fn add(&mut self, frame: Range<u64>, slice: Option<u64>) {
        let bits = slice.map_or(u64::MAX, bit);
        if let Some((last, known)) = self.0.last_mut() {
            let bytes = last.end - last.start;
            let has_room = bytes < BYTES_MIN || bytes < BYTES_MAX && bits & !*known == 0;
            if frame.end == last.end || frame.start == last.end && has_room {
                (last.end, *known) = (frame.end, *known | bits);
                return;
            }
        }
        self.0.push((frame, bits));
    }

    /// The stretches that have all entries of `slices`.
    pub fn of(&self, slices: Range<u64>) -> impl Iterator<Item = Range<u64>> {
        let wanted = slices.fold(0, |bits, slice| bits | bit(slice));
        self.0.iter().filter(move |(_, bits)| bits & wanted != 0).map(|(at, _)| at.clone())
    }

    /// The size of the longest stretch.
    pub fn longest(&self) -> u64 {
        self.0.iter().map(|(at, _)| at.end - at.start).max().unwrap_or(0)
    }
}

fn bit(slice: u64) -> u64 {
    1 << (slice % u64::from(u64::BITS))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(entries: &[(Range<u64>, Option<u64>)], slice: u64) -> Vec<(u64, u64)> {
        let mut stretches = Stretches::default();
        entries.iter().for_each(|(frame, slice)| stretches.add(frame.clone(), *slice));
        stretches.of(slice..slice + 1).map(|it| (it.start, it.end)).collect()
    }

    #[test]
    fn a_slice_passes_over_the_large_frames_of_others() {
        let entries = [(1..9_000, Some(0)), (9_000..20_000, Some(1)), (20_000..30_000, None)];
        assert_eq!(of(&entries, 0), [(1, 9_000), (20_000, 30_000)]);
        assert_eq!(of(&entries, 2), [(20_000, 30_000)]);
    }

    #[test]
    fn a_frame_is_read_for_each_of_its_entries() {
        let entries = [(1..900_000, Some(0)), (1..900_000, Some(1))];
        assert_eq!([0, 1, 2].map(|slice| of(&entries, slice).len()), [1, 1, 0]);
    }

    #[test]
    fn small_frames_share_a_stretch_unless_one_lies_between() {
        let entries = [(1..50, Some(0)), (50..90, Some(1)), (120..160, Some(0))];
        assert_eq!(of(&entries, 0), [(1, 90), (120, 160)]);
    }
}
