//! Formats a message as a short summary for diagrams, plus details.

use bytes::Bytes;
use peer_ring_core::app::{Kind, Plan};
use peer_ring_core::change::{ChangeRequest, Query, QueryAnswer, Step, Vote};
use peer_ring_core::id::{AppId, Epoch};
use peer_ring_core::key::Partitions;
use peer_ring_core::peer::{Body, Entry, Execute, Message, Refusal, Request, Response};
use peer_ring_core::reconfiguration::node_status::{NodeStatus, Wants};
use peer_ring_core::reconfiguration::paxos::{Ballot, PaxosMessage};
use peer_ring_core::record::RecordRef;
use peer_ring_core::replica::{Summary, Watermark, Watermarks};
use peer_ring_core::ring::{Ring, Tenure};

use crate::story::Words;
use crate::story::names::Names;

/// The bytes of an app's id, before the app's own key.
const APP_BYTES: usize = 4;
/// The maximum number of records or keys listed per message, when there is room.
const NAMED_MAX: usize = 3;

/// A description in two parts: a summary, and details that continue it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Phrase {
    /// The summary.
    pub gist: String,
    /// The details.
    pub rest: String,
}

/// Formats messages.
#[derive(Clone, Copy)]
pub struct MessageFormatter<'a> {
    /// The apps' formatter.
    pub words: &'a dyn Words,
    /// The names of nodes and versions.
    pub names: &'a Names,
}

impl Phrase {
    fn new(gist: impl Into<String>, rest: impl Into<String>) -> Self {
        Self { gist: gist.into(), rest: rest.into() }
    }

    fn short(gist: impl Into<String>) -> Self {
        Self::new(gist, "")
    }
}

impl std::fmt::Display for Phrase {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}{}", self.gist, self.rest)
    }
}

impl MessageFormatter<'_> {
    /// Formats a message. A reply in it is decoded for `app`, if known.
    #[must_use]
    pub fn message(&self, message: &Message, app: Option<AppId>) -> Phrase {
        let mut phrase = match &message.body {
            Body::Request { request, .. } => self.request(request),
            Body::Response { response, .. } => self.response(response, app, message.epoch),
            Body::Leaving => Phrase::short("leaving"),
            Body::Testimony(_) => Phrase::short("testimony"),
            Body::Cast { .. } => Phrase::short("cast"),
            Body::NodeStatus(status) => return self.status(status),
            Body::Ring(ring) => self.ring(ring),
            Body::Paxos(word) => self.word(word),
        };
        phrase.rest.push_str(&format!(" [epoch {}]", message.epoch));
        phrase
    }

    /// An app's reply, or why there is none.
    #[must_use]
    pub fn reply(&self, app: Option<AppId>, reply: &[u8]) -> String {
        match app {
            Some(app) => self.words.reply(app, reply),
            None => format!("a reply of {} bytes", reply.len()),
        }
    }

    fn request(&self, request: &Request) -> Phrase {
        match request {
            Request::Execute(Execute { partition, app, command, stamp, wants_seen, .. }) => {
                let version = stamp.map(|stamp| format!(", written {}", self.names.version(stamp)));
                let seen = if *wants_seen { ", and say what was read" } else { "" };
                let version = version.unwrap_or_default();
                let rest = format!(" in partition {partition}{version}{seen}");
                Phrase::new(self.words.command(*app, command), rest)
            }
            Request::Apply { partition, records, as_primary, .. } => {
                let primary = if *as_primary { " as primary" } else { "" };
                let rest = format!(" in partition {partition}{primary}");
                self.with_records("apply", records, &rest)
            }
            Request::Fetch { partition, keys } => {
                let rest = format!(" of partition {partition}");
                if keys.is_empty() {
                    return Phrase::new("know this layout?", rest);
                }
                self.with_keys("fetch", keys.iter().map(|key| &key[..]), &rest)
            }
            Request::Copy { partition, after, .. } => {
                let after = after.as_ref().map(|key| format!(", from {} on", self.key(key)));
                Phrase::new(format!("copy partition {partition}"), after.unwrap_or_default())
            }
            Request::Compare { partition, .. } => {
                Phrase::short(format!("compare partition {partition}"))
            }
            Request::Summarize(pull) => Phrase::new(
                format!("pull partition {}", pull.partition),
                self.watermarks(&pull.marks),
            ),
            Request::Offer { partition, held } => {
                let rest = format!(" of partition {partition}");
                self.with_keys("offer", held.iter().map(|(key, _)| &key[..]), &rest)
            }
            Request::Forward { app, plan, command, timeout_ms, .. } => {
                let gist = format!("forward {}", self.words.command(*app, command));
                Phrase::new(gist, format!(", {}, within {timeout_ms} ms", plan_of(plan)))
            }
            Request::Change(change) => self.step(change),
            Request::Query(queries) => {
                let entry = |Query { partition, command, .. }: &Query| match command {
                    Some((app, command)) => format!("query {}", self.words.command(*app, command)),
                    None => format!("promise in partition {partition}?"),
                };
                Phrase::short(queries.iter().map(entry).collect::<Vec<_>>().join(", "))
            }
            Request::Cancel { .. } => Phrase::short("cancel"),
            Request::Probe => Phrase::short("probe"),
        }
    }

    fn response(&self, response: &Response, app: Option<AppId>, epoch: Epoch) -> Phrase {
        match response {
            Response::Executed { reply, .. } => Phrase::short(self.reply(app, reply)),
            Response::Superseded { by, .. } if by.is_fence() => Phrase::short("below the fence"),
            Response::Superseded { by, .. } => {
                Phrase::new("has a newer one", format!(", written {}", self.names.version(*by)))
            }
            Response::Applied => Phrase::short("applied"),
            Response::Queried(queried) => {
                let entry = |answer: &QueryAnswer| match answer {
                    QueryAnswer::Declined => "declined".to_owned(),
                    QueryAnswer::Promised(ballot) => format!("promised {ballot}"),
                    QueryAnswer::Ran(it) => {
                        format!("{} under {}", self.reply(app, &it.reply), it.ballot)
                    }
                };
                Phrase::short(queried.answers.iter().map(entry).collect::<Vec<_>>().join(", "))
            }
            Response::Voted(voted) => self.vote(&voted.vote),
            Response::Fetched { records } if records.is_empty() => Phrase::short("yes, no records"),
            Response::Fetched { records } => self.with_records("fetched", records, ""),
            Response::Copied { records, upto, is_recovering, .. } => {
                let more = if upto.is_some() { ", and there is more" } else { "" };
                match is_recovering {
                    true => self.with_records("recovering, copied", records, more),
                    false => self.with_records("copied", records, more),
                }
            }
            Response::Summarized(summarized) => {
                let rest = self.watermarks(&summarized.marks);
                match &summarized.summary {
                    Summary::Same => Phrase::new("the same", rest),
                    Summary::Children(_) => Phrase::new("hashes of the branch", rest),
                    Summary::Keys(keys) => {
                        self.with_keys("I hold", keys.iter().map(|(key, _)| &key[..]), &rest)
                    }
                }
            }
            Response::Compared { is_same: true } => Phrase::short("the same"),
            Response::Compared { is_same: false } => Phrase::short("not the same"),
            Response::Lacking { keys } => {
                self.with_keys("I lack", keys.iter().map(|key| &key[..]), "")
            }
            Response::Forwarded(Ok(reply)) => {
                Phrase::short(format!("forwarded: {}", self.reply(app, reply)))
            }
            Response::Forwarded(Err(failure)) => {
                Phrase::new(failure.code().replace('_', " "), format!(": {failure}"))
            }
            Response::Alive { .. } => Phrase::short("alive"),
            Response::Refused(refusal) => {
                Phrase::short(format!("refused: {}", of_refusal(*refusal, epoch)))
            }
        }
    }

    fn step(&self, ChangeRequest { partition, step, .. }: &ChangeRequest) -> Phrase {
        let rest = format!(" in partition {partition}");
        match step {
            Step::Prepare(ballot) => Phrase::new(format!("prepare {ballot}"), rest),
            Step::Check(check) => {
                self.with_keys("check", check.reads.iter().map(|(key, _)| &key[..]), &rest)
            }
            Step::Propose { slot, batch, .. } => {
                self.with_records(&format!("propose {slot}:"), &batch.writes, &rest)
            }
            Step::Splice { slot, batch, .. } => {
                let keys: Vec<_> =
                    batch.rest.writes.iter().chain(&batch.splices).map(|it| &it.key[..]).collect();
                self.with_keys(&format!("propose {slot} with splices:"), keys.into_iter(), &rest)
            }
            Step::Decide(slot) => Phrase::new(format!("decide {slot}"), rest),
        }
    }

    fn vote(&self, vote: &Vote) -> Phrase {
        match vote {
            Vote::Promise(register) => match &register.undecided {
                Some(batch) => {
                    let verb = format!("promise, accepted {}:", register.slot);
                    self.with_records(&verb, &batch.writes, "")
                }
                None => Phrase::short(format!("promise, decided {}", register.slot)),
            },
            Vote::Checked(checked) => self.with_records("newer:", &checked.newer, ""),
            Vote::Outbid(ballot) => Phrase::short(format!("outbid by {ballot}")),
            Vote::Behind => Phrase::short("behind"),
        }
    }

    /// Formats a node's status.
    #[must_use]
    pub fn status(&self, status: &NodeStatus) -> Phrase {
        let NodeStatus { epoch, member, wants, pending, strays, down, .. } = status;
        let wants = match wants {
            Wants::Stay => "",
            Wants::Leave => ", leaving",
        };
        let pending = if *pending > 0 { format!(", {pending} to come") } else { String::new() };
        let strays = if *strays > 0 { format!(", {strays} of others'") } else { String::new() };
        let down: Vec<_> = down.iter().map(|seat| self.names.node(*seat)).collect();
        let down = match down.is_empty() {
            true => String::new(),
            false => format!(", and cannot reach {}", down.join(", ")),
        };
        let gist = format!("at ring {epoch}{wants}{pending}{strays}");
        Phrase::new(gist, format!(", says {}{down}", member.name))
    }

    /// Formats a ring with its joining and leaving members.
    #[must_use]
    pub fn ring(&self, ring: &Ring) -> Phrase {
        let (epoch, reason) = (ring.epoch(), ring.reason().in_words());
        let are = |tenure: Tenure| -> Vec<_> {
            let members = ring.members().iter().filter(|member| member.tenure == tenure);
            members.map(|member| member.name.to_string()).collect()
        };
        let mut changes = String::new();
        for (names, does) in [(are(Tenure::Joining), "joins"), (are(Tenure::Leaving), "leaves")] {
            if !names.is_empty() {
                changes.push_str(&format!(", {} {does}", names.join(" and ")));
            }
        }
        let names: Vec<_> = ring.members().iter().map(|member| member.name.to_string()).collect();
        let rest = format!("{changes}; members: {}", names.join(", "));
        Phrase::new(format!("ring {epoch}: {reason}"), rest)
    }

    fn word(&self, word: &PaxosMessage) -> Phrase {
        let of = |ballot: &Ballot| self.names.ballot(*ballot);
        match word {
            PaxosMessage::Prepare { epoch, ballot } => {
                Phrase::short(format!("prepare {} for ring {epoch}", of(ballot)))
            }
            PaxosMessage::Promise { epoch, ballot, accepted } => {
                let accepted = accepted.as_ref().map(|(before, ring)| {
                    format!(", and has accepted {} as {}", self.ring(ring), of(before))
                });
                let gist = format!("promise {} for ring {epoch}", of(ballot));
                Phrase::new(gist, accepted.unwrap_or_default())
            }
            PaxosMessage::Accept { ballot, ring } => {
                let gist = format!("accept {} as ring {}", of(ballot), ring.epoch());
                Phrase::new(gist, format!(", {}", self.ring(ring)))
            }
            PaxosMessage::Accepted { epoch, ballot } => {
                Phrase::short(format!("accepted {} as ring {epoch}", of(ballot)))
            }
            PaxosMessage::Reject { epoch, promised } => {
                let gist = format!("reject, ring {epoch} has {}", of(promised));
                Phrase::new(gist, " promised")
            }
        }
    }

    fn watermarks(&self, Watermarks { fence, complete, collected, .. }: &Watermarks) -> String {
        let all = [("fenced", fence), ("complete", complete), ("collected", collected)].into_iter();
        let describe = |(name, it): (&str, &Watermark)| {
            format!(", {name} up to {} of ring {}", self.names.time(it.stamp.wall()), it.epoch)
        };
        all.filter(|(_, it)| **it != Watermark::NONE).map(describe).collect()
    }

    fn with_records(&self, verb: &str, records: &[Entry], rest: &str) -> Phrase {
        let told = |Entry { key, record }: &Entry| {
            format!("{} = {}", self.key(key), self.record(key, record.view()))
        };
        let all: Vec<_> = records.iter().take(NAMED_MAX).map(told).collect();
        let first = records.first().map(|Entry { key, record }| match &record.value {
            Some(value) => format!("{} = {}", self.key(key), self.value(key, value)),
            None => format!("{} deleted", self.key(key)),
        });
        list(verb, first, records.len(), &all, rest)
    }

    fn with_keys<'k>(
        &self,
        verb: &str,
        keys: impl ExactSizeIterator<Item = &'k [u8]>,
        rest: &str,
    ) -> Phrase {
        let count = keys.len();
        let all: Vec<_> = keys.take(NAMED_MAX).map(|key| self.key(key)).collect();
        list(verb, all.first().cloned(), count, &all, rest)
    }

    /// Formats a record of a partition's table: its value, writer and expiry.
    #[must_use]
    pub fn record(&self, key: &[u8], record: RecordRef<'_>) -> String {
        let RecordRef { freshness, value } = record;
        let value = value.map_or_else(|| "deleted".to_owned(), |value| self.value(key, value));
        let expiry = freshness.expiry().map(|at| format!(", until {}", self.names.time(at)));
        let version = self.names.version(freshness.version);
        format!("{value}, written {version}{}", expiry.unwrap_or_default())
    }

    /// Formats a table key with its app's formatter.
    #[must_use]
    pub fn key(&self, key: &[u8]) -> String {
        match split(key) {
            Some((app, key)) => self.words.key(app, key),
            None => self.words.key(AppId(0), key),
        }
    }

    /// Formats the value under a table key with its app's formatter.
    #[must_use]
    pub fn value(&self, key: &[u8], value: &[u8]) -> String {
        self.words.value(split(key).map_or(AppId(0), |(app, _)| app), value)
    }
}

/// Formats a list. The summary names the first item.
fn list(verb: &str, first: Option<String>, count: usize, all: &[String], rest: &str) -> Phrase {
    let Some(first) = first else {
        return Phrase::new(format!("{verb} nothing"), rest);
    };
    let more = |named: usize| match count - named {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    let rest = format!(": {}{}{rest}", all.join(", "), more(all.len()));
    Phrase::new(format!("{verb} {first}{}", more(1)), rest)
}

/// A key of a partition's table: the app's id, then the app's own key.
pub fn split(key: &[u8]) -> Option<(AppId, &[u8])> {
    let (app, key) = key.split_first_chunk::<APP_BYTES>()?;
    Some((AppId(u32::from_be_bytes(*app)), key))
}

/// How a command runs.
#[must_use]
pub fn plan_of(plan: &Plan) -> String {
    let kind = match plan.kind {
        Kind::Read => "read at",
        Kind::Write => "written at",
        Kind::Primary => "led, at",
        Kind::Change => "agreed by",
        Kind::Led => "led by an owner, at",
        Kind::Clocked => "clocked and written at",
    };
    format!("{kind} {} of {}", plan.need.of(plan.n), plan.n)
}

/// Whether a message only concerns a node's liveness or status.
pub fn is_chatter(body: &Body) -> bool {
    match body {
        Body::Request { request, .. } => matches!(request, Request::Probe),
        Body::Response { response, .. } => matches!(response, Response::Alive { .. }),
        Body::NodeStatus(_) => true,
        Body::Leaving | Body::Testimony(_) | Body::Cast { .. } | Body::Ring(_) | Body::Paxos(_) => {
            false
        }
    }
}

/// The partition that a message refers to, if any.
pub fn partition(body: &Body, partitions: Partitions) -> Option<u16> {
    match body {
        Body::Request { request, .. } => {
            request.partition(|key| partitions.of(key)).map(|partition| partition.0)
        }
        Body::Response { .. }
        | Body::Leaving
        | Body::Testimony(_)
        | Body::Cast { .. }
        | Body::NodeStatus(_)
        | Body::Ring(_)
        | Body::Paxos(_) => None,
    }
}

/// The epoch of the ring that a message helps to decide or announces.
pub fn ring_of(body: &Body) -> Option<u64> {
    let epoch = match body {
        Body::Ring(ring) | Body::Paxos(PaxosMessage::Accept { ring, .. }) => ring.epoch(),
        Body::Paxos(
            PaxosMessage::Prepare { epoch, .. }
            | PaxosMessage::Promise { epoch, .. }
            | PaxosMessage::Accepted { epoch, .. }
            | PaxosMessage::Reject { epoch, .. },
        ) => *epoch,
        Body::Request { .. }
        | Body::Response { .. }
        | Body::Leaving
        | Body::Testimony(_)
        | Body::Cast { .. }
        | Body::NodeStatus(_) => {
            return None;
        }
    };
    Some(epoch.0)
}

/// The app that a request belongs to, if any.
pub fn app_of(request: &Request) -> Option<AppId> {
    match request {
        Request::Execute(Execute { app, .. }) | Request::Forward { app, .. } => Some(*app),
        Request::Query(queries) => queries.iter().find_map(|it| Some(it.command.as_ref()?.0)),
        Request::Apply { .. }
        | Request::Fetch { .. }
        | Request::Copy { .. }
        | Request::Compare { .. }
        | Request::Summarize(_)
        | Request::Offer { .. }
        | Request::Change(_)
        | Request::Cancel { .. }
        | Request::Probe => None,
    }
}

/// The command in a request, if any.
pub fn command_of(request: &Request) -> Option<&Bytes> {
    match request {
        Request::Execute(Execute { command, .. }) | Request::Forward { command, .. } => {
            Some(command)
        }
        Request::Query(queries) => queries.iter().find_map(|it| Some(&it.command.as_ref()?.1)),
        Request::Apply { .. }
        | Request::Fetch { .. }
        | Request::Copy { .. }
        | Request::Compare { .. }
        | Request::Summarize(_)
        | Request::Offer { .. }
        | Request::Change(_)
        | Request::Cancel { .. }
        | Request::Probe => None,
    }
}

/// Describes a rejection by a node whose ring has this epoch.
fn of_refusal(refusal: Refusal, epoch: Epoch) -> String {
    let why = match refusal {
        Refusal::NotOwner => "not owner",
        Refusal::WrongEpoch | Refusal::Behind => return format!("knows ring {epoch}"),
        Refusal::NotPrimary => "not primary",
        Refusal::Recovering => "recovering",
        Refusal::Overloaded => "overloaded",
        Refusal::UnknownApp => "unknown app",
        Refusal::BadCommand => "bad command",
        Refusal::OutOfMemory => "out of memory",
        Refusal::UnreadableRecord => "unreadable record",
        Refusal::Panicked => "panicked",
        Refusal::NotReady => "not ready",
    };
    why.to_owned()
}
