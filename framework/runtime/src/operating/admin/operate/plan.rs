//! The routes that preview and apply a change of the members or of the partitions.

use axum::Json;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::Uri;
use axum::response::{IntoResponse, Response};
use peer_ring_core::app::App;
use peer_ring_core::id::{Epoch, NodeName};
use peer_ring_core::key::Partitions;
use peer_ring_core::reconfiguration::policy::{Change, HeldBack, Order, OrderRefused, Plan};
use peer_ring_core::ring::report::{Load, lopsided};
use peer_ring_core::view::{PeerState, View};

use super::{ATTEMPTS_MAX, bad_request, does_not_fit, is_forced, names, refused, texts};
use crate::handle::Handle;
use crate::operating::admin::api::{ApplyOrder, ChangePlan, OrderDecided};
use crate::operating::admin::percent_decoded;
use crate::operating::orders::OrderError;

/// What an operator plans or applies.
#[derive(Debug, PartialEq, Eq)]
enum Wanted {
    Members(Change),
    Partitions(Partitions),
}

impl Wanted {
    fn new(change: Change, partitions: Option<u32>) -> Result<Self, String> {
        let Some(count) = partitions else { return Ok(Self::Members(change)) };
        if change != Change::default() {
            return Err("change the partitions and the members one after the other".to_owned());
        }
        let bad = || format!("partitions: {count} is not 1 to {}", Partitions::MAX);
        Partitions::any(count).map(Self::Partitions).ok_or_else(bad)
    }
}

impl ApplyOrder {
    fn wanted(&self) -> Result<Wanted, String> {
        let weights = names(self.weights.keys())?.into_iter().zip(self.weights.values().copied());
        Wanted::new(
            Change {
                remove: names(self.remove.iter())?,
                weights: weights.collect(),
                zones: Vec::new(),
            },
            self.partitions,
        )
    }
}

pub(super) async fn plan<A: App + Sync>(State(handle): State<Handle<A>>, uri: Uri) -> Response {
    match wanted_by_query(uri.query().unwrap_or_default()) {
        Ok(wanted) => match preview(&handle, &wanted).await {
            Ok((plan, _)) => Json(plan).into_response(),
            Err(error) => refused(&error),
        },
        Err(problem) => bad_request(&problem),
    }
}

pub(super) async fn apply<A: App + Sync>(
    State(handle): State<Handle<A>>,
    uri: Uri,
    body: Bytes,
) -> Response {
    let body = if body.is_empty() { &b"{}"[..] } else { &body[..] };
    let order = serde_json::from_slice::<ApplyOrder>(body).map_err(|error| error.to_string());
    let (epoch, wanted) = match order.and_then(|it| Ok((it.epoch.map(Epoch), it.wanted()?))) {
        Ok(order) => order,
        Err(problem) => return bad_request(&problem),
    };
    let warnings = match preview(&handle, &wanted).await {
        Ok((_, Some(misfit))) if !is_forced(&uri) => return does_not_fit(&misfit),
        Ok((plan, _)) => plan.warnings,
        // The order is refused for the same reason.
        Err(_) => Vec::new(),
    };
    let order = match wanted {
        Wanted::Members(change) => Order::Apply { epoch, change },
        Wanted::Partitions(partitions) => Order::Repartition { epoch, partitions },
    };
    // A number of partitions means the same under any ring.
    let mut retries =
        1..if matches!(order, Order::Repartition { epoch: None, .. }) { ATTEMPTS_MAX } else { 1 };
    let mut decided = handle.order(order.clone()).await;
    while matches!(decided, Err(OrderError::Refused(OrderRefused::Outdated { .. })))
        && retries.next().is_some()
    {
        decided = handle.order(order.clone()).await;
    }
    match decided {
        Ok(epoch) => Json(OrderDecided { epoch: epoch.0, warnings }).into_response(),
        Err(error) => refused(&error),
    }
}

/// The plan, and the first node that would have no room.
async fn preview<A: App + Sync>(
    handle: &Handle<A>,
    wanted: &Wanted,
) -> Result<(ChangePlan, Option<HeldBack>), OrderError> {
    Ok(match wanted {
        Wanted::Members(change) => {
            let plan = handle.plan(change.clone()).await?;
            let mut warnings = warnings(handle.name(), &handle.view(), change, &plan);
            let misfit = handle.misfit(change.clone()).await?;
            warnings.extend(misfit.as_ref().map(ToString::to_string));
            warnings.extend(lopsided_after(handle, change, &plan).await);
            (change_plan(&plan, warnings), misfit)
        }
        Wanted::Partitions(partitions) => {
            let plan = handle.plan_partitions(*partitions).await?;
            let waits = plan.waits.map(|_| {
                "a member is down, and the change waits until it is back or evicted".to_owned()
            });
            let plan = change_plan(&plan, waits.into_iter().collect());
            (ChangePlan { is_empty: false, waits: None, ..plan }, None)
        }
    })
}

/// The warning for a `plan` that overloads a zone.
async fn lopsided_after<A: App + Sync>(
    handle: &Handle<A>,
    change: &Change,
    plan: &Plan,
) -> Option<String> {
    let (statuses, ring) = (handle.statuses().await, handle.view().ring.clone()?);
    let of = |load: &Load| {
        let joining = statuses.iter().map(|it| &it.member).find(|it| it.name == load.name);
        let member = ring.member(load.name.seat()).or(joining)?;
        let weight =
            change.weights.iter().find(|it| it.0 == load.name).map_or(member.weight, |it| it.1);
        Some((member.zone.as_deref(), weight.into(), load.owned as u64))
    };
    lopsided(plan.after.iter().filter_map(of))
}

/// Parses a query such as `remove=n2&weight=n1=2`.
fn wanted_by_query(query: &str) -> Result<Wanted, String> {
    let (mut change, mut partitions) = (Change::default(), None);
    for part in query.split('&').filter(|part| !part.is_empty()) {
        let (key, value) = part.split_once('=').ok_or(format!("{part:?} says nothing"))?;
        let value = percent_decoded(value).and_then(|value| String::from_utf8(value).ok());
        let value = value.ok_or(format!("{part:?} is not correctly percent-encoded"))?;
        let name = |name: &str| NodeName::new(name).map_err(|bad| format!("{part:?}: {bad}"));
        match key {
            "remove" => change.remove.push(name(&value)?),
            "weight" => {
                let weight = value.rsplit_once('=');
                let weight = weight.and_then(|(of, weight)| Some((of, weight.parse().ok()?)));
                let (of, weight) = weight.ok_or(format!("{part:?} is not weight=NAME=NUMBER"))?;
                change.weights.push((name(of)?, weight));
            }
            "partitions" => {
                partitions = Some(value.parse().or(Err(format!("{part:?} is not a number")))?)
            }
            _ => {
                let known = "expected remove or weight, or partitions";
                return Err(format!("unknown parameter {key:?}: {known}"));
            }
        }
    }
    Wanted::new(change, partitions)
}

/// Warnings about effects of a change that an operator may not expect.
fn warnings(own: &NodeName, view: &View, change: &Change, plan: &Plan) -> Vec<String> {
    let runs =
        |name: &&NodeName| *name == own || view.health.state(name.seat()) == PeerState::Alive;
    let mut warnings: Vec<_> = change
        .remove
        .iter()
        .filter(runs)
        .map(|name| {
            format!(
                "{name} is running, and rejoins automatically unless `ring.change` is `manual`: \
                 use `peer-ring leave` to remove it for good"
            )
        })
        .collect();
    let unnamed = plan.leave.iter().filter(|name| !change.remove.contains(name));
    warnings.extend(
        unnamed.map(|name| format!("{name} is due to leave, so this change removes it too")),
    );
    let partitions = view.ring.as_ref().map_or(1, |ring| ring.partitions().count() as usize);
    let copies = |loads: &[Load]| loads.iter().map(|load| load.owned).sum::<usize>() / partitions;
    let (before, after) = (copies(&plan.before), copies(&plan.after));
    if after < before {
        warnings.push(format!("each record will have fewer copies: {after}, not {before}"));
    }
    warnings
}

fn change_plan(plan: &Plan, warnings: Vec<String>) -> ChangePlan {
    let loads = |loads: &[Load]| loads.iter().map(Into::into).collect();
    ChangePlan {
        epoch: plan.epoch.0,
        join: texts(&plan.join),
        leave: texts(&plan.leave),
        before: loads(&plan.before),
        after: loads(&plan.after),
        moves: plan.moves.into(),
        bytes: plan.bytes,
        bytes_per_second: plan.bytes_per_second,
        seconds: seconds(plan),
        crowded: plan.crowding.into(),
        is_empty: plan.is_empty(),
        waits: plan.waits.as_ref().map(ToString::to_string),
        warnings,
    }
}

/// How long a plan takes at the configured limit: as long as its busiest receiver.
fn seconds(plan: &Plan) -> f64 {
    let gain = |name: &NodeName, owned: usize| {
        let before = plan.before.iter().find(|load| load.name == *name);
        owned.saturating_sub(before.map_or(0, |load| load.owned))
    };
    let most = plan.after.iter().map(|load| gain(&load.name, load.owned)).max().unwrap_or(0);
    // A node that gains as many partitions as it loses still receives data.
    let least = plan.moves.gained.div_ceil(plan.after.len().max(1));
    let share = most.max(least) as f64 / plan.moves.gained.max(1) as f64;
    plan.bytes as f64 * share / plan.bytes_per_second.max(1) as f64
}

#[cfg(test)]
mod tests {
    use axum::http::StatusCode;
    use peer_ring_core::ring::report::{Crowding, Moves};
    use peer_ring_core::ring::{Blueprint, Member, Ring, Strategy};
    use peer_ring_core::view::{Health, PeerHealth};

    use super::*;

    fn name(name: &str) -> NodeName {
        NodeName::new(name).unwrap()
    }

    fn change_of_query(query: &str) -> Result<Change, String> {
        wanted_by_query(query).map(change_in)
    }

    fn change_in(wanted: Wanted) -> Change {
        let Wanted::Members(change) = wanted else { panic!("{wanted:?}") };
        change
    }

    #[test]
    fn a_number_of_partitions_goes_with_no_other_change() {
        assert_eq!(
            wanted_by_query("partitions=12"),
            Ok(Wanted::Partitions(Partitions::any(12).unwrap()))
        );
        for wrong in ["partitions=0", "partitions=x", "partitions=32769", "partitions=8&remove=n2"]
        {
            assert!(wanted_by_query(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_change_is_read_from_a_query() {
        let change = change_of_query("remove=n2&weight=n1%3D3&remove=n4&weight=n5=0").unwrap();
        assert_eq!(change.remove, [name("n2"), name("n4")]);
        assert_eq!(change.weights, [(name("n1"), 3), (name("n5"), 0)]);
        assert_eq!(change_of_query("").unwrap(), Change::default());
        for wrong in ["remove", "remove=", "weight=n1", "weight=n1=x", "add=n1", "remove=%zz"] {
            assert!(change_of_query(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_change_is_read_from_a_body_that_says_nothing_else() {
        let wanted: ApplyOrder = serde_json::from_str(r#"{"remove": ["n2"], "epoch": 3}"#).unwrap();
        assert_eq!(
            (wanted.epoch, change_in(wanted.wanted().unwrap()).remove),
            (Some(3), vec![name("n2")])
        );
        assert!(serde_json::from_str::<ApplyOrder>(r#"{"removed": ["n2"]}"#).is_err());
        assert!(
            ApplyOrder { remove: vec!["a b".to_owned()], ..ApplyOrder::default() }
                .wanted()
                .is_err()
        );
    }

    #[test]
    fn a_plan_takes_as_long_as_its_busiest_receiver() {
        let load = |of: &str, owned| Load { name: name(of), owned, led: 0 };
        let plan = Plan {
            epoch: Epoch(3),
            join: vec![name("n3"), name("n4")],
            leave: Vec::new(),
            before: vec![load("n1", 60), load("n2", 60)],
            after: vec![load("n1", 30), load("n2", 30), load("n3", 40), load("n4", 20)],
            moves: Moves { gained: 60, led_anew: 20 },
            bytes: 6_000,
            bytes_per_second: 1_000,
            crowding: Crowding::default(),
            waits: Some("an operator's order"),
        };
        let json = serde_json::json!(change_plan(&plan, Vec::new()));
        assert_eq!(json["seconds"], 4.0);
        assert_eq!(json["join"][1], "n4");
        assert_eq!(json["after"][2]["owned"], 40);
        assert_eq!(json["waits"], "an operator's order");
    }

    #[test]
    fn a_member_that_runs_and_too_few_that_are_left_are_warned_of() {
        let blueprint = Blueprint {
            epoch: Epoch(1),
            strategy: Strategy::default(),
            partitions: Partitions::new(8).unwrap(),
            replicas: 3,
            members: ["n1", "n2", "n3"].map(|it| Member::new(name(it))).into(),
        };
        let ring = Some(std::sync::Arc::new(Ring::build(blueprint, None).unwrap()));
        let peer =
            |name: &str, state| PeerHealth { seat: self::name(name).seat(), state, id: None };
        let peers = vec![peer("n2", PeerState::Alive), peer("n3", PeerState::Down)];
        let view = View { ring, health: std::sync::Arc::new(Health::new(peers)) };
        let load = |of: &str| Load { name: name(of), owned: 8, led: 0 };
        let plan = |after: &[&str]| Plan {
            epoch: Epoch(3),
            join: Vec::new(),
            leave: Vec::new(),
            before: ["n1", "n2", "n3"].map(load).into(),
            after: after.iter().map(|name| load(name)).collect(),
            moves: Moves { gained: 0, led_anew: 0 },
            bytes: 0,
            bytes_per_second: 1,
            crowding: Crowding::default(),
            waits: None,
        };
        let remove = vec![name("n2"), name("n3")];
        let change = Change { remove, ..Change::default() };
        let said = warnings(&name("n1"), &view, &change, &plan(&["n1"]));
        assert!(said[0].starts_with("n2 is running"), "{said:?}");
        assert_eq!(said[1], "each record will have fewer copies: 1, not 3");
        assert_eq!(said.len(), 2);
        let both = Plan { leave: change.remove, ..plan(&["n1"]) };
        let change = Change { remove: vec![name("n3")], ..Change::default() };
        let said = warnings(&name("n1"), &view, &change, &both);
        assert_eq!(said[0], "n2 is due to leave, so this change removes it too");
        assert!(
            warnings(&name("n1"), &view, &Change::default(), &plan(&["n1", "n2", "n3"])).is_empty()
        );
    }

    #[test]
    fn a_refused_order_says_why_and_whether_to_try_again() {
        let status = |refused: OrderRefused| super::refused(&refused.into()).status();
        assert_eq!(status(OrderRefused::Busy), StatusCode::CONFLICT);
        assert_eq!(status(OrderRefused::NoRing), StatusCode::SERVICE_UNAVAILABLE);
        assert_eq!(status(OrderRefused::NotAMember { name: name("x") }), StatusCode::NOT_FOUND);
        assert_eq!(status(OrderRefused::NotDecided), StatusCode::GATEWAY_TIMEOUT);
    }
}
