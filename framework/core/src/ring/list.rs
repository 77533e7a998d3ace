//! Applies the zone constraints to an order of preference. Used by the strategies that have no
//! shares.

use crate::ring::terms::Terms;

/// The first `width` entries of the preference list for `order`, which contains every candidate
/// once, most preferred first.
///
/// Owners are taken in that order, skipping candidates that zones forbid. The first candidate is
/// never skipped. The first fallback is the next candidate in a zone with the fewest owners, and
/// the others follow in order.
pub(super) fn list(terms: &Terms, order: &[usize], width: usize) -> Vec<usize> {
    let mut list = Vec::with_capacity(width);
    let mut rest = Vec::with_capacity(order.len());
    // Zones only fill up, so a skipped candidate stays ineligible and one pass finds all owners.
    for &candidate in order {
        let is_owner = terms.may_join(&list, candidate);
        if is_owner { list.push(candidate) } else { rest.push(candidate) }
    }
    assert_eq!(list.len(), terms.replicas, "the spreads allow as many owners as there must be");
    if list.len() == width {
        return list;
    }
    let crowd = |at: &usize| terms.crowd(&list, terms.zone(rest[*at]));
    let apart = (0..rest.len()).min_by_key(crowd).expect("the list is wider than its owners");
    list.push(rest.remove(apart));
    list.extend(rest.into_iter().take(width - list.len()));
    list
}
