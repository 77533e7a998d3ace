//! Prints a replay: one line for an actor's input, then one line for each output.

use std::fmt::Write;
use std::path::Path;

use peer_ring_core::actor::Instant;
use peer_ring_core::id::ActorId;
use peer_ring_proto::flight::Recording;
use peer_ring_sim::story::KvWords;
use peer_ring_sim::story::flight::{Follow, Halt, Replay, Turn, Words, state};
use serde_json::{Value, json};

use crate::exit::say;
use crate::flight::FlightReplayArgs;
use crate::utc::Utc;

/// Prints the selected parts of a replay.
pub struct ReplayPrinter<'a> {
    options: &'a FlightReplayArgs,
    words: Words<'a>,
    follow: Option<Follow<'a>>,
    began: Instant,
    printed: usize,
}

impl<'a> ReplayPrinter<'a> {
    /// Prints what `options` ask for.
    pub fn new(options: &'a FlightReplayArgs, recording: &Recording) -> Self {
        let key = options.key.as_ref().map(|key| key.clone().into_bytes().into());
        let first = (!recording.is_empty()).then(|| recording.entry(0).ok()).flatten();
        Self {
            options,
            words: Words::new(recording.header(), &KvWords),
            follow: key.map(|key| Follow::new(key, &KvWords)),
            began: first.map(|entry| entry.now.tick).unwrap_or_default(),
            printed: 0,
        }
    }

    /// Whether turns beyond the first `replayed` are requested.
    pub fn has_more(&self, replayed: usize) -> bool {
        self.options.to.is_none_or(|to| replayed <= to)
    }

    /// The header, which describes the recording.
    pub fn head(&self, path: &Path, recording: &Recording) -> String {
        let header = recording.header();
        let (count, ending) = (recording.len(), recording.ending());
        let partitions = header.control.ring.partitions.count();
        if self.options.json {
            let head = json!({
                "recording": path.display().to_string(),
                "cluster": header.cluster,
                "node": header.name().as_str(),
                "id": header.node().to_string(),
                "started_ms": header.started.0,
                "shards": header.shards(),
                "partitions": partitions,
                "replicas": header.control.ring.replicas,
                "apps": header.apps,
                "entries": count,
                "ending": ending.to_string(),
            });
            return head.to_string();
        }
        format!(
            "{}\n{}, id {}, of cluster {}, started {}\n{} shards, {partitions} partitions, {} \
             replicas; apps: {}\n{count} entries; then {ending}\n",
            path.display(),
            header.name(),
            header.node(),
            header.cluster,
            Utc(header.started),
            header.shards(),
            header.control.ring.replicas,
            header.apps.join(", "),
        )
    }

    /// Prints a turn if it is selected or diverges from the recording.
    pub fn turn(&mut self, turn: &Turn, agrees: bool) {
        self.words.learn(turn);
        if !self.is_wanted(turn) && agrees {
            return;
        }
        self.printed += 1;
        let line = if self.options.json { self.json(turn, agrees) } else { self.text(turn) };
        say(line.trim_end());
    }

    fn is_wanted(&mut self, turn: &Turn) -> bool {
        // The key filter must see every turn.
        let is_about = self.follow.as_mut().is_none_or(|follow| follow.is_about(turn));
        let is_there = self.options.actor.is_none_or(|actor| actor == turn.entry.step.actor());
        is_about && is_there && turn.number >= self.options.from && !self.options.quiet
    }

    fn text(&self, turn: &Turn) -> String {
        let Turn { number, entry, orders, panic } = turn;
        let after = entry.now.tick.since(self.began).as_secs_f64();
        let (actor, input) = (name(entry.step.actor()), self.words.input(&entry.step));
        let mut text = format!("#{number} +{after:.6} {actor}  {input}\n");
        for order in self.words.orders(orders) {
            writeln!(text, "      -> {order}").expect("a string takes any text");
        }
        if let Some(panic) = panic {
            writeln!(text, "      PANICS: {panic}").expect("a string takes any text");
        }
        text
    }

    fn json(&self, turn: &Turn, agrees: bool) -> String {
        let Turn { number, entry, orders, panic } = turn;
        let turn = json!({
            "entry": number,
            "tick_ns": entry.now.tick.0,
            "wall_ms": entry.now.wall.0,
            "desk": name(entry.step.actor()),
            "input": self.words.input(&entry.step),
            "orders": self.words.orders(orders),
            "panic": panic,
            "agrees": agrees,
        });
        turn.to_string()
    }

    /// The node's state at the end of the replay.
    pub fn state(&self, replay: &Replay) -> String {
        let lines = state::lines(replay, &self.words);
        let key = self.options.key.as_deref();
        let records = key.map(|key| state::records(replay, key.as_bytes(), &self.words));
        if self.options.json {
            return json!({ "state": lines, "records": records }).to_string();
        }
        let mut text = String::from("\nNode state at that point:\n");
        for line in lines.iter().chain(records.iter().flatten()) {
            writeln!(text, "  {line}").expect("a string takes any text");
        }
        if records.is_some_and(|records| records.is_empty()) {
            text += "  no record of that key\n";
        }
        text.trim_end().to_owned()
    }

    /// The result of the replay.
    pub fn end(&self, replay: &Replay, halt: Option<&Halt>) -> String {
        let (replayed, entries) = (replay.replayed(), replay.recording().len());
        let diverged_at = match halt {
            Some(Halt::Diverged(divergence)) => Some(divergence.turn.number),
            Some(Halt::NoView { .. } | Halt::Unreadable { .. }) | None => None,
        };
        if self.options.json {
            let halt = halt.map_or(Value::Null, |halt| halt.to_string().into());
            let end = json!({
                "replayed": replayed,
                "entries": entries,
                "printed": self.printed,
                "diverged_at": diverged_at,
                "halt": halt,
            });
            return end.to_string();
        }
        let printed = self.printed;
        let went = match halt {
            Some(halt @ Halt::Diverged(_)) => format!("DIVERGED at {halt}"),
            Some(halt @ (Halt::NoView { .. } | Halt::Unreadable { .. })) => {
                format!("the replay stopped: {halt}")
            }
            None => "the replay matches the recording".to_owned(),
        };
        format!("\nreplayed {replayed} of {entries} entries, printed {printed}: {went}")
    }
}

/// An actor, as options and output name it.
pub fn name(actor: ActorId) -> String {
    match actor {
        ActorId::Control => "control".to_owned(),
        ActorId::Shard(index) => format!("shard-{index}"),
    }
}
