//! Session tests with a fake node. Each test controls the timing and order of responses.

mod catalogue;
mod effects;
mod one_by_one;
mod order;
mod plain;
mod runs;
mod store;
mod transaction;
mod words;

use std::hash::{BuildHasher, RandomState};
use std::net::SocketAddr;

use bytes::{Bytes, BytesMut};
use peer_ring_core::failure::Failure;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{Epoch, NodeId};
use peer_ring_core::key::Partitions;
use peer_ring_core::record::Version;
use peer_ring_fronts::redis::front::RedisFront;
use peer_ring_fronts::resp::refusal::write_protocol_error;
use peer_ring_fronts::{
    FrontConfig, FrontOptions, FrontSecurity, Limits, RedisCommand, RedisConfig,
};

use super::super::request::{Limits as ProtocolLimits, ProtocolError, RequestParser};
use super::*;
use crate::app::{Action, Command, Expiry, Found, Reply};
use crate::namespace::{Namespace, Settings};

const NOW: u64 = 1_000_000;

/// A node that records the commands it receives.
struct Fake {
    asked: Vec<(Tag, Action)>,
    partitions: Option<Partitions>,
    has_old_wire: bool,
    is_finalized: bool,
}

impl SessionNode for Fake {
    fn ask(&mut self, tag: Tag, command: &Command) {
        self.asked.push((tag, command.action.clone()));
    }

    fn wall(&self) -> Wall {
        Wall(NOW)
    }

    fn random(&self) -> u64 {
        RandomState::new().hash_one(())
    }

    fn partitions(&self) -> Option<Partitions> {
        self.partitions
    }

    fn has_old_wire(&self) -> bool {
        self.has_old_wire
    }

    fn is_finalized(&self) -> bool {
        self.is_finalized
    }
}

/// A client and a store, both driven by the test.
struct World {
    session: Session<Fake>,
    waiting: Option<Request>,
}

impl World {
    fn new() -> Self {
        Self::with(roomy(), RedisConfig::default(), Settings::default())
    }

    /// In the others, a node is of an earlier release, and `EXPIRE` takes two steps.
    fn with_changes() -> Self {
        let mut world = Self::new();
        world.session.asking.node.has_old_wire = false;
        world
    }

    fn with(limits: Limits, config: RedisConfig, settings: Settings) -> Self {
        Self::with_module(limits, config, settings, &[])
    }

    fn with_module(
        limits: Limits,
        config: RedisConfig,
        settings: Settings,
        module: &[Arc<dyn RedisCommand>],
    ) -> Self {
        let address = SocketAddr::from(([127, 0, 0, 1], 6379));
        let config = FrontConfig { redis: Some(config), limits, ..FrontConfig::default() };
        let (options, namespace) = (FrontOptions::from(config), Namespace::default());
        let namespaces = crate::Namespaces::new([(namespace.clone(), settings)].into());
        let store = Arc::new(StoreFront::new(&options.settings.resp, &namespace, &namespaces));
        let (security, commands) = (FrontSecurity::default(), crate::resp::commands(namespace));
        let front = RedisFront::new(
            &options,
            &security,
            (address, Arc::default()),
            commands,
            [("shop", module, None)],
        );
        let client = front.clients.enter(address, address);
        let node = Fake {
            asked: Vec::new(),
            partitions: Partitions::new(4),
            has_old_wire: true,
            is_finalized: false,
        };
        Self {
            session: Session::new(SessionState::new(Arc::new(front), client), store, node),
            waiting: None,
        }
    }

    /// Sends a line, which the session starts if it can.
    fn types(&mut self, line: &str) -> &mut Self {
        self.sends(request(line))
    }

    fn sends(&mut self, request: Request) -> &mut Self {
        assert!(self.waiting.is_none(), "the one before still waits");
        self.waiting = Some(request);
        self.goes_on();
        self
    }

    /// Starts waiting requests if there is room now.
    fn goes_on(&mut self) {
        while self.session.has_room()
            && let Some(request) = self.waiting.take()
        {
            match self.session.start(request) {
                NextAction::Wait(request) => {
                    self.waiting = Some(request);
                    return;
                }
                NextAction::Perform(Work::Info(_)) => self.session.write_info("# Server"),
                NextAction::Perform(Work::OnLevel(..)) => unreachable!("the namespace is plain"),
                NextAction::Block(_) => unreachable!("no line blocks"),
                NextAction::Perform(Work::LogIn(row, request)) => {
                    let answered =
                        futures::FutureExt::now_or_never(self.session.log_in(row, &request));
                    answered.expect("without users, no login waits");
                }
                NextAction::Module(..) | NextAction::Perform(Work::Track(_)) => {
                    unreachable!("no line is for a module")
                }
                NextAction::Go | NextAction::Close | NextAction::HangUp => {}
            }
        }
    }

    /// The commands in flight to the store.
    fn asked(&mut self) -> Vec<Action> {
        self.session.asking.node.asked.iter().map(|(_, action)| action.clone()).collect()
    }

    /// Responds to the pending command at index `at`.
    fn answers(&mut self, at: usize, answer: StoreResult) -> &mut Self {
        // The turn in which the requests came has ended.
        self.session.send_run();
        let (tag, _) = self.session.asking.node.asked.remove(at);
        self.session.answer_encoded(tag, answer.map(|it| peer_ring_core::app::encode(&it)));
        self.goes_on();
        self
    }

    /// The output since the last call.
    fn told(&mut self) -> String {
        self.session.state.output.split().escape_ascii().to_string().replace("\\r\\n", " ")
    }
}

/// Limits with a small value size, which allow many concurrent reads.
fn roomy() -> Limits {
    Limits { value_bytes_max: 1_000, ..Limits::default() }
}

fn request(line: &str) -> Request {
    let limits = ProtocolLimits {
        arguments_max: 10_000,
        bulk_bytes_max: 1 << 24,
        inline_bytes_max: 1 << 24,
        request_bytes_max: 1 << 25,
    };
    let mut buffer = BytesMut::from(format!("{line}\n").as_bytes());
    RequestParser::new(limits).next(&mut buffer).unwrap().unwrap()
}

fn version(stamp: u64) -> Version {
    Version { epoch: Epoch(1), stamp: Stamp(stamp), node: NodeId(1) }
}

fn found(value: &'static str) -> StoreResult {
    expiring(value, None)
}

fn expiring(value: &'static str, expires: Option<u64>) -> StoreResult {
    let expires = expires.map(Expiry);
    Ok(Reply::Value(Some(Found { value: Bytes::from(value), version: version(7), expires })))
}

fn nothing() -> StoreResult {
    Ok(Reply::Value(None))
}

fn done(existed: bool) -> StoreResult {
    Ok(Reply::Done { version: version(8), existed })
}

fn not_met() -> Failure {
    Failure::QuorumNotMet { acked: 1, wanted: 2, may_have_happened: true }
}
