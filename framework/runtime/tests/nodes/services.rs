//! The same services, on real nodes and in the simulator.

use std::time::Duration;

use futures::future::join_all;
use peer_ring::core::actor::{Actor, Instant, Now, Outbox};
use peer_ring::core::peer::Entry;
use peer_ring::core::service::{In, Out};
use peer_ring::{App, Config, Key, Node, NodeName, Plan, Records, Seat, Service, Sighting};
use peer_ring_sim::Simulation;
use peer_ring_testkit::PATIENCE;
use peer_ring_testkit::ports::free_address;
use tokio::sync::mpsc;
use tokio::time::timeout;

#[derive(Clone)]
struct Hits;

impl App for Hits {
    const NAME: &'static str = "hits";
    const ANNOUNCED: Option<&'static [u8]> = Some(b"page");
    type Command = String;
    type Reply = u64;

    fn key(page: &String) -> Key {
        Key::from(page)
    }

    fn plan(&self, _: &String) -> Plan {
        Plan::change(3)
    }

    fn handle(&mut self, records: &mut Records<'_>, page: String) -> u64 {
        let hits = records.get_as::<u64>(&page).unwrap_or(0) + 1;
        records.put_as(&page, &hits);
        hits
    }
}

/// Casts each request to a peer a moment later. The peer counts a hit.
#[derive(Default)]
struct Relay {
    peer: Option<Seat>,
    queued: Option<(Instant, &'static str)>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Announced,
    Counted(Option<u64>),
}

impl Service for Relay {
    const NAME: &'static str = "relay";
    type App = Hits;
    type Request = &'static str;
    type Event = Event;

    fn take_announced(&mut self, _: &[Entry], out: &mut Outbox<Self::Out>) -> bool {
        out.push(Out::Event(Event::Announced));
        true
    }
}

impl Actor for Relay {
    type In = In<u64, &'static str>;
    type Out = Out<String, Event>;

    fn handle(&mut self, now: Now, input: Self::In, out: &mut Outbox<Self::Out>) {
        match input {
            In::Cluster(cluster) => self.peer = cluster.linked.first().copied(),
            In::Request(page) => self.queued = Some((now.tick + Duration::from_millis(50), page)),
            In::Cast(_, page) => out.push(Out::Ask(u64::MAX, page.escape_ascii().to_string())),
            In::Reply(u64::MAX, hits) => out.push(Out::Event(Event::Counted(hits.ok()))),
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Instant> {
        self.peer.and(self.queued).map(|(at, _)| at)
    }

    fn wake(&mut self, now: Now, out: &mut Outbox<Self::Out>) {
        if let Some(peer) = self.peer
            && let Some((_, page)) = self.queued.take_if(|(at, _)| *at <= now.tick)
        {
            out.push(Out::Cast(peer, page.into()));
        }
    }
}

/// Casts each request to a peer at once. The peer counts a hit.
#[derive(Default)]
struct Direct(Option<Seat>);

impl Service for Direct {
    const NAME: &'static str = "direct";
    type App = Hits;
    type Request = &'static str;
    type Event = Option<u64>;
}

impl Actor for Direct {
    type In = In<u64, &'static str>;
    type Out = Out<String, Option<u64>>;

    fn handle(&mut self, _: Now, input: Self::In, out: &mut Outbox<Self::Out>) {
        match input {
            In::Cluster(cluster) => self.0 = cluster.linked.first().copied(),
            In::Request(page) => out.push(Out::Cast(self.0.expect("it has a peer"), page.into())),
            In::Cast(_, page) => out.push(Out::Ask(0, page.escape_ascii().to_string())),
            In::Reply(_, hits) => out.push(Out::Event(hits.ok())),
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Instant> {
        None
    }

    fn wake(&mut self, _: Now, _: &mut Outbox<Self::Out>) {}
}

const NAMES: [&str; 3] = ["n1", "n2", "n3"];
const EVENTS: [Event; 2] = [Event::Announced, Event::Counted(Some(1))];

#[actix_rt::test]
async fn a_service_casts_asks_and_is_woken_on_real_nodes() {
    let all = NAMES.map(|name| (name, free_address()));
    let (sender, mut received) = mpsc::unbounded_channel::<Event>();
    let members = all.map(|(name, at)| Sighting::new(NodeName::new(name).unwrap(), at.to_string()));
    let start = |(name, listen)| {
        let (mut config, sender) = (Config::new(name).unwrap(), sender.clone());
        (config.listen, config.members) = (listen, members.to_vec());
        let builder = Node::builder().config(config).app(Hits);
        builder.service(|_| Relay::default(), move |event| _ = sender.send(event)).start()
    };
    let nodes: Vec<_> = join_all(all.map(start)).await.into_iter().map(Result::unwrap).collect();
    timeout(PATIENCE, join_all(nodes.iter().map(Node::ready))).await.unwrap();
    nodes[0].handle().service_handle::<Relay>().unwrap().tell("page");
    let mut events = Vec::new();
    for _ in 0..EVENTS.len() {
        events.push(timeout(PATIENCE, received.recv()).await.unwrap().unwrap());
    }
    events.sort();
    assert_eq!(events, EVENTS);
}

#[test]
fn the_same_service_does_the_same_in_the_simulator() {
    let mut sim = Simulation::new(1).app(Hits).service(|_| Relay::default()).start();
    sim.tell::<Relay>("n1", "page");
    sim.run_for(Duration::from_secs(3));
    let mut events = Vec::from_iter(NAMES.iter().flat_map(|it| sim.take_events::<Relay>(it)));
    events.sort();
    assert_eq!(events, EVENTS);
}

#[test]
fn each_service_of_a_simulated_node_gets_only_its_own_casts_and_replies() {
    let relayed = Simulation::new(1).app(Hits).service(|_| Relay::default());
    let mut sim = relayed.service(|_| Direct::default()).start();
    sim.tell::<Relay>("n1", "page");
    sim.tell::<Direct>("n1", "unannounced");
    sim.run_for(Duration::from_secs(3));
    let mut events = Vec::from_iter(NAMES.iter().flat_map(|it| sim.take_events::<Relay>(it)));
    events.sort();
    assert_eq!(events, EVENTS);
    let hits = Vec::from_iter(NAMES.iter().flat_map(|it| sim.take_events::<Direct>(it)));
    assert_eq!(hits, [Some(1)]);
}

#[test]
#[should_panic(expected = "two services are called relay")]
fn a_simulation_with_two_services_of_one_name_is_refused() {
    let relayed = Simulation::new(1).app(Hits).service(|_| Relay::default());
    drop(relayed.service(|_| Relay::default()));
}

#[actix_rt::test]
async fn a_node_with_two_services_of_one_name_does_not_start() {
    let mut config = Config::new("n1").unwrap();
    config.listen = free_address();
    let builder = Node::builder().config(config).app(Hits).service(|_| Relay::default(), drop);
    let error = builder.service(|_| Relay::default(), drop).launch().err().unwrap();
    assert!(error.to_string().contains("two are called relay"), "{error}");
}

#[actix_rt::test]
async fn the_callers_of_a_service_learn_that_the_node_has_stopped() {
    struct Told(mpsc::UnboundedSender<()>);
    impl peer_ring::Callers<Event> for Told {
        fn deliver(&mut self, _: Event, _: &mut Vec<std::task::Waker>) {}
        fn stop(&mut self, _: &mut Vec<std::task::Waker>) {
            _ = self.0.send(());
        }
    }
    let (mut config, (sender, mut told)) = (Config::new("n1").unwrap(), mpsc::unbounded_channel());
    config.listen = free_address();
    let node = Node::builder().config(config).app(Hits).start().await.unwrap();
    let _service = node.handle().start_service(|_| Relay::default(), Told(sender)).unwrap();
    node.stop().await;
    assert_eq!(timeout(PATIENCE, told.recv()).await, Ok(Some(())));
}

#[actix_rt::test]
async fn a_request_to_an_idle_service_sets_its_timer() {
    let all = ["n1", "n2"].map(|name| (name, free_address()));
    let (sender, mut received) = mpsc::unbounded_channel::<Event>();
    let members = all.map(|(name, at)| Sighting::new(NodeName::new(name).unwrap(), at.to_string()));
    let start = |(name, listen)| {
        let (mut config, sender) = (Config::new(name).unwrap(), sender.clone());
        (config.listen, config.members) = (listen, members.to_vec());
        let builder = Node::builder().config(config).app(Hits);
        builder.service(|_| Relay::default(), move |event| _ = sender.send(event)).start()
    };
    let nodes: Vec<_> = join_all(all.map(start)).await.into_iter().map(Result::unwrap).collect();
    // A change of the cluster would set the timer too, but there is none before each request.
    for hits in 1..=10 {
        nodes[0].handle().service_handle::<Relay>().unwrap().tell("page");
        let counted = Event::Counted(Some(hits));
        while timeout(PATIENCE, received.recv()).await.unwrap().unwrap() != counted {}
    }
}
