//! A call to the store at a node: through the code of the Redis front, or as the HTTP front sends it.

use std::collections::VecDeque;

use bytes::Bytes;
use peer_ring_core::app::App;
use peer_ring_core::failure::Failure;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::key::Key;
use peer_ring_core::ring::Ring;
use peer_ring_kv_core::change::{Change, Edit};
use peer_ring_kv_core::history::{self, Keys, Poll, Query};
use peer_ring_kv_core::resp::lone::{LoneRequest, NodeState};
use peer_ring_kv_core::{Action, Command, Kv, Namespace, Rejection};
use peer_ring_sim_core::subject::dialogue::{Dialogue, Turn};
use peer_ring_sim_core::subject::{Asking, ask};

use crate::settings::limited;
use crate::told::{FILLER, Told};
use crate::{Reply, Settings, call};

/// `fail` ends with an error of its own. `stop` meets a limit of ours, and tries to catch that.
const SCRIPTS: [(&str, &str); 3] = [
    (
        "swap",
        "local a, b = redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2]) \
         if a and b then redis.call('SET', KEYS[1], b) redis.call('SET', KEYS[2], a) end return a",
    ),
    ("fail", "redis.call('SET', KEYS[1], ARGV[1]) error('its own')"),
    ("stop", "redis.call('SET', KEYS[1], ARGV[1]) pcall(redis.call, 'GET', 'elsewhere') return 1"),
];

/// A call in flight.
pub(crate) struct StoreCall {
    text: String,
    store: Kv,
    value_bytes: usize,
    redis: Option<LoneRequest>,
    /// The commands to send, each with its tag. The first may be in flight.
    commands: VecDeque<(u64, Command)>,
    failure: Option<Failure>,
    may_have_written: bool,
}

impl StoreCall {
    pub fn new(settings: &Settings, text: &str) -> Self {
        let (text, store, value_bytes) = (text.to_owned(), settings.store(), settings.value_bytes);
        let (redis, commands, failure, may_have_written) = Default::default();
        Self { text, store, value_bytes, redis, commands, failure, may_have_written }
    }

    fn begin(&mut self, asking: &Asking<'_, Reply>) {
        let commands = call::commands(&self.text, asking.id, asking.wall.0);
        let database = u8::from(!self.text.contains('{'));
        let namespace = if call::is_limited(&self.text) { limited() } else { Namespace::default() };
        let namespace = namespace.database(database).expect("there are sixteen");
        let action = match &commands[0][..] {
            [name, key, id] if name == "ONCE" => {
                let change = Change::new(Edit::Increment { by: 1, expires: None });
                Action::Change {
                    key: key.clone().into(),
                    change: change.with_id(id.clone()).into(),
                }
            }
            [name, key] if name == "HISTORY" => {
                let keys = vec![Keys { database: None, key: key.clone().into(), is_prefix: false }];
                let (after, updates_max) = (Some(Stamp(0)), u32::MAX);
                let query = Query::Poll(Poll { after, keys, wants_values: true, updates_max });
                let at = Key::new(key.as_bytes()).position();
                Action::History { at, query: query.into() }
            }
            _ => {
                let sent = |words: &Vec<String>| words.iter().map(|it| self.sent(it)).collect();
                let commands: Vec<_> = commands.iter().map(sent).collect();
                let terms = (&namespace, self.store.namespaces());
                let begin = if self.text.contains('|') {
                    LoneRequest::begin_run
                } else {
                    LoneRequest::begin
                };
                self.redis = Some(begin(&commands, terms, state(asking)));
                return;
            }
        };
        self.commands.push_back((0, Command { namespace, quorum: Default::default(), action }));
    }

    /// Whether a front would refuse the call, since its namespace is dropped.
    fn is_closed(&self) -> bool {
        call::is_limited(&self.text)
            && self.store.namespaces().definition(&limited()).is_none_or(|it| it.is_dropped)
    }

    fn sent(&self, word: &str) -> Bytes {
        let script = SCRIPTS.iter().find(|(name, _)| *name == word);
        match (script, word.strip_suffix('*').filter(|it| !it.is_empty())) {
            (Some((_, source)), _) => Bytes::from_static(source.as_bytes()),
            (None, Some(start)) => {
                let filler =
                    FILLER.to_string().repeat(self.value_bytes.saturating_sub(start.len()));
                format!("{start}{filler}").into()
            }
            (None, None) => word.to_owned().into(),
        }
    }

    fn end(&mut self, told: Told) -> Turn<Reply> {
        let failure = match &told {
            Told::Error(code) if code == "LOADING" => {
                self.failure.take().or(Some(Failure::NotReady))
            }
            Told::Error(_) => self.failure.take(),
            Told::Nil | Told::Word(_) | Told::List(_) => None,
        };
        match failure {
            None => Turn::Done(Reply::Store(told)),
            Some(it) if self.may_have_written || it.may_have_happened() => Turn::InDoubt,
            Some(Failure::OutOfMemory { .. }) if call::is_limited(&self.text) => {
                Turn::Done(Reply::Refused)
            }
            Some(it) => Turn::Failed(it),
        }
    }
}

impl Dialogue<Reply> for StoreCall {
    fn turn(
        &mut self,
        answer: Option<&Result<Bytes, Failure>>,
        asking: Asking<'_, Reply>,
    ) -> Turn<Reply> {
        asking.ring.and_then(Ring::definitions).into_iter().for_each(|all| self.store.define(all));
        match answer.and_then(|answer| Some((answer, self.commands.pop_front()?))) {
            None if self.is_closed() => return Turn::Done(Reply::Refused),
            None => self.begin(&asking),
            Some((answer, (tag, command))) => {
                let answer =
                    answer.clone().map(|it| Kv::decode_reply(&it).expect("it is the store's"));
                if answer == Ok(peer_ring_kv_core::Reply::Rejected(Rejection::NoNamespace)) {
                    let is_in_doubt = self.may_have_written;
                    return if is_in_doubt { Turn::InDoubt } else { Turn::Done(Reply::Refused) };
                }
                let has_run = answer.as_ref().err().is_none_or(Failure::may_have_happened);
                self.may_have_written |= has_run && command.action.writes();
                self.failure = self.failure.take().or(answer.as_ref().err().cloned());
                match &mut self.redis {
                    Some(request) => request.answer(tag, answer, state(&asking)),
                    None => return self.end(answer.map_or(Told::Error(String::new()), of_http)),
                }
            }
        }
        self.commands.extend(self.redis.iter_mut().flat_map(LoneRequest::take_commands));
        if let Some((_, command)) = self.commands.front() {
            let mut ask = ask::of(&self.store, command, asking.timeout);
            ask.defined_at = asking.ring.map(Ring::defined_at).unwrap_or_default();
            return Turn::Ask(ask);
        }
        let reply = self.redis.as_mut().and_then(LoneRequest::take_reply);
        let reply = reply.expect("a request that sends nothing more has its reply");
        self.end(Told::read(&mut String::from_utf8_lossy(&reply).lines(), self.value_bytes))
    }
}

fn state(asking: &Asking<'_, Reply>) -> NodeState {
    NodeState::new(
        asking.wall,
        asking.ring.map(|ring| (ring.partitions(), ring.partitioning().generation)),
    )
}

fn of_http(reply: peer_ring_kv_core::Reply) -> Told {
    let text = |value: &[u8]| Told::word(String::from_utf8_lossy(value));
    match reply {
        peer_ring_kv_core::Reply::Changed(it) if it.unmet.is_none() => {
            it.found.map_or(Told::Nil, |found| text(&found.value))
        }
        peer_ring_kv_core::Reply::History(answer) => match *answer {
            history::Answer::Page(page) => {
                let value = |(_, update): &(_, history::Update)| match &update.value {
                    history::Value::Bytes(value) => text(value),
                    history::Value::Absent | history::Value::Omitted(_) => Told::Nil,
                };
                Told::List(page.updates.iter().map(value).collect())
            }
            other => Told::Error(format!("{other:?}")),
        },
        other => Told::Error(format!("{other:?}")),
    }
}
