//! Parses the hops between nodes in a scene.

use peer_ring_sim_core::schedule::words::{Words, Wrong, node};
use peer_ring_sim_core::world::{Hop, NodeIndex};

/// A hop: `n1 -> n2`, or `n1 <-> n2` for both directions.
pub fn between(words: &mut Words<'_>) -> Result<Vec<Hop>, Wrong> {
    let from = words.node()?;
    let arrow = words.word("'->'")?;
    let hop = Hop { from, to: words.node()? };
    if hop.from == hop.to {
        return Err(Wrong(format!("{from} needs no way to itself")));
    }
    match arrow {
        "->" => Ok(vec![hop]),
        "<->" => Ok(vec![hop, hop.back()]),
        _ => Err(Wrong(format!("'{arrow}' stands where '->' or '<->' should"))),
    }
}

/// Every hop between nodes of different groups: `n1 | n2 n3`.
pub fn apart(words: &mut Words<'_>) -> Result<Vec<Hop>, Wrong> {
    let mut placed: Vec<(usize, NodeIndex)> = Vec::new();
    let mut group = 0;
    while let Ok(word) = words.word("a node") {
        if word == "|" {
            group += 1;
            continue;
        }
        let found = node(word)?;
        if placed.iter().any(|(_, other)| *other == found) {
            return Err(Wrong(format!("{found} stands twice")));
        }
        placed.push((group, found));
    }
    let all = |at| placed.iter().any(|(group, _)| *group == at);
    if group == 0 || !(0..=group).all(all) {
        return Err(Wrong(
            "there should be two groups of nodes with a '|' between them".to_owned(),
        ));
    }
    let pairs = placed.iter().flat_map(|one| placed.iter().map(move |other| (one, other)));
    let apart = pairs.filter(|(one, other)| one.0 != other.0);
    Ok(apart.map(|(one, other)| Hop { from: one.1, to: other.1 }).collect())
}
