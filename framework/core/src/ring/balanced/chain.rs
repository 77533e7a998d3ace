//! The shortest chain of transfers between two candidates.
//!
//! A candidate with a surplus may have no partition that it can pass directly to one with a
//! deficit. A third candidate then takes one partition and passes on another. This is an augmenting
//! path of a flow (Ford & Fulkerson 1956), found breadth first.

/// A partition that goes from one candidate to the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Link {
    pub giver: usize,
    pub taker: usize,
    pub partition: usize,
}

/// The links from `start` to the nearest candidate for which `is_end`, the last link first.
///
/// `links` returns a giver's possible transfers. It may omit takers that were already reached.
pub(super) fn shortest(
    candidates: usize,
    start: usize,
    mut links: impl FnMut(usize) -> Vec<Link>,
    is_end: impl Fn(usize) -> bool,
) -> Option<Vec<Link>> {
    let mut by: Vec<Option<Link>> = vec![None; candidates];
    let mut reached = vec![start];
    let mut next = 0;
    while next < reached.len() {
        for link in links(reached[next]) {
            if link.taker == start || by[link.taker].is_some() {
                continue;
            }
            by[link.taker] = Some(link);
            if is_end(link.taker) {
                return Some(std::iter::successors(Some(link), |link| by[link.giver]).collect());
            }
            reached.push(link.taker);
        }
        next += 1;
    }
    None
}
