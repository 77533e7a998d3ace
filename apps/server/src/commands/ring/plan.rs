//! `peer-ring ring plan`: previews a ring change.

use clap::Args;
use peer_ring::admin::api::{ChangePlan, MemberLoad};

use crate::exit::{CommandFailure, Exit, say};
use crate::http;
use crate::table::{Alignment, TextTable, thousands};
use crate::whom::{NodeQueryArgs, read};

/// Previews a change: moves, bytes, time, balance, and zones.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
If no change is given, shows the pending changes: nodes waiting to join, leave or be evicted. Use
`peer-ring ring apply` to change the ring.

Examples:
  peer-ring ring plan
  peer-ring ring plan --remove n2 n3 --weight n1=2
  peer-ring ring plan --partitions 64")]
pub struct PlanArgs {
    #[command(flatten)]
    pub change: RingChangeArgs,
    #[command(flatten)]
    whom: NodeQueryArgs,
}

/// The requested change, in addition to any pending changes.
#[derive(Clone, Debug, Default, Args)]
pub struct RingChangeArgs {
    /// A member to remove. A running member rejoins automatically, so use `leave` for it instead.
    #[arg(long, value_name = "NAME", num_args = 1..)]
    pub remove: Vec<String>,
    /// A new weight for a member. A member of weight 0 owns nothing.
    #[arg(long, value_name = "NAME=W", value_parser = weight, num_args = 1..)]
    pub weight: Vec<(String, u32)>,
    /// Another number of partitions: a power of two, or any number with the strategy modulo.
    #[arg(long, value_name = "N", conflicts_with_all = ["remove", "weight"])]
    pub partitions: Option<u32>,
}

/// Shows a plan.
///
/// # Errors
/// The node does not respond, or the requested ring is impossible.
pub async fn plan(options: &PlanArgs) -> Result<Exit, CommandFailure> {
    let NodeQueryArgs { whom, json } = &options.whom;
    let body = whom.get(&options.change.path()).await?;
    match json {
        true => say(body),
        false => say(shown(&read(&body)?)),
    }
    Ok(Exit::Ok)
}

fn weight(text: &str) -> Result<(String, u32), String> {
    let (name, weight) = text.split_once('=').ok_or("it is not NAME=W")?;
    let weight = weight.parse().map_err(|_| format!("{weight:?} is not a valid weight"))?;
    Ok((name.to_owned(), weight))
}

impl RingChangeArgs {
    fn path(&self) -> String {
        let removed = self.remove.iter().map(|name| format!("remove={}", http::segment(name)));
        let weights = self.weight.iter();
        let weights = weights.map(|(of, weight)| format!("weight={}={weight}", http::segment(of)));
        let partitions = self.partitions.map(|count| format!("partitions={count}"));
        let query: Vec<_> = removed.chain(weights).chain(partitions).collect();
        match query.is_empty() {
            true => "/v1/ring/plan".to_owned(),
            false => format!("/v1/ring/plan?{}", query.join("&")),
        }
    }
}

/// Formats a plan as text.
fn shown(plan: &ChangePlan) -> String {
    let ChangePlan { epoch, join, leave, before, after, moves, crowded, .. } = plan;
    if plan.is_empty {
        return format!("nothing to change in ring {epoch}");
    }
    let mut table = TextTable::new([
        ("MEMBER", Alignment::Left),
        ("OWNS", Alignment::Right),
        ("THEN", Alignment::Right),
        ("LEADS", Alignment::Right),
        ("THEN", Alignment::Right),
    ]);
    let mut names: Vec<_> = before.iter().chain(after).map(|load| &load.name).collect();
    names.sort();
    names.dedup();
    for name in names {
        let of = |loads: &[MemberLoad], what: fn(&MemberLoad) -> u64| {
            let load = loads.iter().find(|load| load.name == *name);
            load.map_or("-".to_owned(), |load| thousands(what(load)))
        };
        table.row([
            name.clone(),
            of(before, |load| load.owned),
            of(after, |load| load.owned),
            of(before, |load| load.primaries),
            of(after, |load| load.primaries),
        ]);
    }
    let mut text = format!("{table}\nring {epoch}: ");
    for (names, what) in [(join, "join"), (leave, "leave")] {
        if !names.is_empty() {
            text += &format!("{} {what}; ", names.join(", "));
        }
    }
    text += &format!(
        "{} copies of partitions to be made, about {} bytes, {} at {} bytes a second",
        thousands(moves.gained),
        thousands(plan.bytes),
        span(plan.seconds),
        thousands(plan.bytes_per_second),
    );
    if crowded.owners > 0 {
        text += &format!(
            "\nwarning: {} partitions would have two owners in one zone",
            thousands(crowded.owners)
        );
    }
    for warning in &plan.warnings {
        text += &format!("\nwarning: {warning}");
    }
    if let Some(waits) = &plan.waits {
        text += &format!("\nnot applied automatically: {waits}");
    }
    text
}

/// Formats a duration: `less than a second`, `12 s`, `3 min`, `2 h`.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "for people")]
fn span(seconds: f64) -> String {
    match seconds.ceil() as u64 {
        0 | 1 => "less than a second".to_owned(),
        seconds @ 2..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} min", seconds.div_ceil(60)),
        seconds => format!("{} h", seconds.div_ceil(3_600)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAN: &str = r#"{"epoch": 7, "join": ["n4"], "leave": ["n2"],
        "before": [{"name": "n1", "owned": 256, "primaries": 128},
                   {"name": "n2", "owned": 256, "primaries": 128}],
        "after": [{"name": "n1", "owned": 256, "primaries": 128},
                  {"name": "n4", "owned": 256, "primaries": 128}],
        "moves": {"gained": 256, "primaries": 128}, "bytes": 1000000, "bytes_per_second": 100000,
        "seconds": 10.0, "crowded": {"owners": 3, "fallbacks": 0}, "is_empty": false,
        "warnings": ["n2 runs"], "waits": "the ring is held"}"#;

    #[test]
    fn a_plan_shows_who_has_what_before_and_then() {
        let expected = "\
MEMBER  OWNS  THEN  LEADS  THEN
n1       256   256    128   128
n2       256     -    128     -
n4         -   256      -   128

ring 7: n4 join; n2 leave; 256 copies of partitions to be made, about 1,000,000 bytes, 10 s at \
100,000 bytes a second
warning: 3 partitions would have two owners in one zone
warning: n2 runs
not applied automatically: the ring is held";
        assert_eq!(shown(&read(PLAN).unwrap()), expected);
    }

    #[test]
    fn a_plan_of_nothing_says_so() {
        let nothing = PLAN.replace("\"is_empty\": false", "\"is_empty\": true");
        assert_eq!(shown(&read(&nothing).unwrap()), "nothing to change in ring 7");
    }

    #[test]
    fn a_change_becomes_a_query() {
        let remove = vec!["n2".to_owned(), "a&b".to_owned()];
        let change =
            RingChangeArgs { remove, weight: vec![("n1".to_owned(), 2)], partitions: None };
        assert_eq!(change.path(), "/v1/ring/plan?remove=n2&remove=a%26b&weight=n1=2");
        assert_eq!(RingChangeArgs::default().path(), "/v1/ring/plan");
        assert_eq!(weight("n1=2"), Ok(("n1".to_owned(), 2)));
        assert!(weight("n1").is_err() && weight("n1=-1").is_err());
    }

    #[test]
    fn times_are_for_people() {
        let spans = [0.2, 12.0, 125.0, 86_400.0].map(span);
        assert_eq!(spans, ["less than a second", "12 s", "3 min", "24 h"]);
    }
}
