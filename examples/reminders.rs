//! A web service with peer-ring in it: reminders that arrive, whichever of its nodes dies.
//!
//! Three processes are the service. Each serves HTTP and runs a node with two apps: `Quota` counts how
//! many reminders somebody sets a minute, and the entity `Person` has a timer for each, which puts it
//! into the inbox.
//!
//! ```sh
//! cargo run -p peer-ring-examples --bin reminders -- 1    # and 2, and 3, in other terminals
//! curl -d 'tea is ready' '127.0.0.1:7801/reminders/ann?in_s=5'
//! curl 127.0.0.1:7803/inbox/ann
//! ```

use axum::extract::{Path, Query, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use peer_ring::{App, Config, Handle, Key, Node, NodeName, Plan, Records, Sighting};
use peer_ring_entities::prelude::*;
use peer_ring_entities::{Effects, EntityApp, EntitySettings, RunningCourier};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

const A_MINUTE: Duration = Duration::from_secs(60);
const A_MINUTE_MAX: u64 = 10;

/// For how long a reminder may be set again after a failure.
const TRIED_AGAIN_FOR: Duration = Duration::from_secs(600);

/// How many reminders somebody has set this minute.
#[derive(Clone)]
struct Quota;

#[derive(Serialize, Deserialize)]
enum Take {
    One { who: String },
}

impl App for Quota {
    const NAME: &'static str = "quota";
    type Command = Take;
    /// Whether there was one left.
    type Reply = bool;

    fn key(Take::One { who }: &Take) -> Key {
        Key::from(who)
    }

    fn plan(&self, _: &Take) -> Plan {
        Plan::primary(3, 2)
    }

    fn handle(&mut self, records: &mut Records<'_>, Take::One { who }: Take) -> bool {
        let minute = records.wall().0 / 60_000;
        let key = format!("{who} {minute}");
        let taken = records.get_as::<u64>(&key).unwrap_or(0);
        if taken < A_MINUTE_MAX {
            let expires = records.wall().after(A_MINUTE);
            records.put_as_until(&key, &(taken + 1), Some(expires));
        }
        taken < A_MINUTE_MAX
    }
}

/// Somebody's inbox. The reminders that have not arrived are timers.
#[derive(Default, Serialize, Deserialize)]
struct Person {
    inbox: Vec<String>,
    set: u64,
}

#[entity("person")]
impl Person {
    pub fn remind(&mut self, cx: &mut Cx<Self>, text: String, in_ms: u64) {
        self.set += 1;
        cx.timer(self.set.to_string(), cx.now().after(Duration::from_millis(in_ms))).arrive(text);
    }

    pub fn inbox(&self) -> Vec<String> {
        self.inbox.clone()
    }

    fn arrive(&mut self, text: String) {
        self.inbox.push(text);
    }
}

fn people() -> Entities {
    Entities::new("reminders").with::<Person>().keep_replies_for(TRIED_AGAIN_FOR)
}

#[derive(Clone)]
struct Service {
    quota: Handle<Quota>,
    people: Remote,
}

#[derive(Deserialize)]
struct When {
    in_s: u64,
    id: Option<String>,
}

async fn remind(
    State(service): State<Service>,
    Path(who): Path<String>,
    Query(when): Query<When>,
    text: String,
) -> Result<StatusCode, (StatusCode, String)> {
    if !service.quota.ask(Take::One { who: who.clone() }).await.map_err(unavailable)? {
        return Err((StatusCode::TOO_MANY_REQUESTS, "ten a minute\n".to_owned()));
    }
    let call = service.people.entity::<Person>(who).remind(text, when.in_s.saturating_mul(1_000));
    // Whoever got no answer sets it again under the same id: it arrives once.
    when.id.into_iter().fold(call, |call, id| call.request_id(id)).await.map_err(unavailable)?;
    Ok(StatusCode::ACCEPTED)
}

async fn inbox(
    State(service): State<Service>,
    Path(who): Path<String>,
) -> Result<Json<Vec<String>>, (StatusCode, String)> {
    Ok(Json(service.people.entity::<Person>(who).inbox().await.map_err(unavailable)?))
}

fn unavailable(failure: impl std::fmt::Display) -> (StatusCode, String) {
    (StatusCode::SERVICE_UNAVAILABLE, format!("{failure}\n"))
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    tracing_subscriber::fmt().init();
    let number = std::env::args().nth(1).and_then(|it| it.parse::<u16>().ok());
    let number = number.filter(|it| (1..=3).contains(it));
    let number = number.ok_or_else(|| anyhow::anyhow!("which node is this: 1, 2 or 3?"))?;

    let mut config = Config::new(&format!("n{number}"))?;
    config.listen = ([127, 0, 0, 1], 7810 + number).into();
    for other in 1..=3 {
        let address = format!("127.0.0.1:{}", 7810 + other);
        config.members.push(Sighting::new(NodeName::new(&format!("n{other}"))?, address));
    }
    let node =
        Node::builder().config(config).app(EntityApp::new(people())).app(Quota).start().await?;
    let courier =
        RunningCourier::start(&node.handle(), Effects::new(), &EntitySettings::default())?;
    // It is operated from the start on, also while it waits for the others.
    let quota = node.handle_of::<Quota>().expect("it was added");
    let service = Service { quota, people: Remote::new(&node.handle()) };
    let routes = Router::new()
        .route("/reminders/{who}", post(remind))
        .route("/inbox/{who}", get(inbox))
        .with_state(service)
        .merge(peer_ring::admin::router(node.handle()));
    let listener = TcpListener::bind(("127.0.0.1", 7800 + number)).await?;
    println!("n{number} serves http://{}", listener.local_addr()?);
    let mut told_to_end = signal(SignalKind::terminate())?;
    tokio::select! {
        ended = axum::serve(listener, routes).into_future() => ended?,
        _ = told_to_end.recv() => {}
    }
    courier.finish().await;
    node.stop().await;
    Ok(())
}

/// Each text is set under an id of its own, some again and again.
#[test]
fn a_reminder_arrives_once_whatever_happens_to_the_nodes() {
    let has_each_once = |person: &Person| {
        let texts = std::collections::BTreeSet::from_iter(&person.inbox);
        texts.len() == person.inbox.len() && texts.len() as u64 == person.set
    };
    Simulation::new(1)
        .entities(people())
        .workload(|draw| match (draw.below(3), draw.below(50)) {
            (0, _) => Person::at("ann").inbox().into(),
            (_, id) => {
                Person::at("ann").remind(id.to_string(), 60 * id).request_id(id.to_string()).into()
            }
        })
        .at_rest(move |all| all.all().values().all(has_each_once))
        .seeds(30)
        .run();
}
