//! Branches that a large removal has cut off a tree, and that are freed later.
//!
//! The removal leaves a **marker** for each: an empty page whose number is that of the branch, plus [`DETACHED`]. The sweep for
//! orphans frees such a branch with its leaves, or hands the marker down to the branches below it.

use crate::head::page::Page;

/// Is added to the number of a detached branch. No page has so high a number.
pub(crate) const DETACHED: u64 = 1 << 63;

/// One step frees so many branches. Each has some forty children.
pub(crate) const STEP_MARKERS_MAX: usize = 24;

/// The pages to write, or with `None` to delete, to free the branch of `marker`. `read` gives a page.
pub(crate) fn release(
    marker: u64,
    mut read: impl FnMut(u64) -> Option<Vec<u8>>,
) -> Vec<(u64, Option<Page>)> {
    let number = marker & !DETACHED;
    if marker == number || number == 0 || read(marker).is_none() {
        return Vec::new();
    }
    let branch = Page::from(read(number).unwrap_or_default());
    let children = branch.entries().filter(|_| branch.height() > 0).map(|it| it.child().number);
    let children =
        children.filter(|it| (1..DETACHED).contains(it)).map(|child| match branch.height() {
            1 => (child, None),
            _ => (DETACHED | child, Some(Page::empty(0))),
        });
    children.chain([(number, None), (marker, None)]).collect()
}
