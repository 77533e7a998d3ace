//! `peer-ring ring history`: past rings and the reason for each.

use clap::Args;
use peer_ring::admin::api::RingHistory;
use peer_ring_core::actor::Wall;

use crate::exit::{CommandFailure, Exit, say};
use crate::table::{Alignment, TextTable, thousands};
use crate::utc::Utc;
use crate::whom::{NodeQueryArgs, read};

/// Shows the past rings that the node remembers, the reason for each, and how much each moved.
#[derive(Clone, Debug, Args)]
pub struct HistoryArgs {
    #[command(flatten)]
    whom: NodeQueryArgs,
}

/// Shows past rings.
///
/// # Errors
/// The node does not respond, or the response is invalid.
pub async fn history(options: &HistoryArgs) -> Result<Exit, CommandFailure> {
    let NodeQueryArgs { whom, json } = &options.whom;
    let body = whom.get("/v1/ring/history").await?;
    match json {
        true => say(body),
        false => say(table(&read(&body)?).trim_end()),
    }
    Ok(Exit::Ok)
}

fn table(RingHistory { history }: &RingHistory) -> String {
    let mut table = TextTable::new([
        ("RING", Alignment::Right),
        ("DECIDED", Alignment::Left),
        ("WHY", Alignment::Left),
        ("COPIES", Alignment::Right),
        ("LEADS", Alignment::Right),
        ("JOINED", Alignment::Left),
        ("LEFT", Alignment::Left),
    ]);
    let names = |names: &[String]| match names {
        [] => "-".to_owned(),
        names => names.join(", "),
    };
    for past in history {
        table.row([
            past.epoch.to_string(),
            Utc(Wall(past.decided_at_ms)).to_string(),
            past.reason.clone(),
            thousands(past.moves.gained),
            thousands(past.moves.primaries),
            names(&past.joined),
            names(&past.left),
        ]);
    }
    table.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_ring_of_the_past_is_a_line() {
        let history = r#"{"history": [
            {"epoch": 1, "reason": "founded", "decided_at_ms": 0, "joined": ["n1", "n2"],
             "left": [], "moves": {"gained": 0, "primaries": 0}},
            {"epoch": 2, "reason": "moving", "decided_at_ms": 1000, "joined": [], "left": ["n2"],
             "moves": {"gained": 256, "primaries": 9}}]}"#;
        let said = table(&read(history).unwrap());
        let lines: Vec<_> = said.lines().collect();
        assert_eq!(lines.len(), 3, "{said}");
        assert!(lines[1].starts_with("   1  1970-01-01"), "{said}");
        assert!(lines[1].ends_with("founded       0      0  n1, n2  -"), "{said}");
        assert!(lines[2].ends_with("moving      256      9  -       n2"), "{said}");
    }
}
