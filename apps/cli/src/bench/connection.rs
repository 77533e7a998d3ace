//! One client of the load generator. It sends operations when they are due and checks every reply.
//!
//! Batching keeps the generator cheap. All due operations that fit into the pipeline go out in one
//! write. All replies from one read are handled together, with one clock reading.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use peer_ring::security::Stream;
use tokio::io::Interest;
use tokio::sync::Notify;
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};

use super::dial::dial;
use super::pace::{ClientPace, DueTime};
use super::resp::{self, CommandEncoder, ProtocolError, RespReply};
use super::tally::OperationTally;
use super::workload::{ValuePool, Verb, Workload};
use crate::access::AccessArgs;

/// No more commands are generated while this many bytes are unsent.
const OUT_BYTES_MAX: usize = 256 * 1024;
/// The initial size of the reply buffer.
const IN_BYTES_MIN: usize = 64 * 1024;
/// Other runs may have written larger values. Up to this size they count as wrong values, not as
/// protocol errors.
const VALUE_BYTES_MAX_MIN: usize = 64 * 1024;
/// How often a client checks for a reply timeout.
const WATCH: Duration = Duration::from_millis(100);
/// The initial and maximum delay before reconnecting. The delay doubles each time.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));

/// State shared by the clients of one thread.
pub struct SharedByClients {
    /// The results of their operations.
    pub tally: RefCell<OperationTally>,
    /// The expected value of every key.
    pub values: Arc<ValuePool>,
    /// Writes commands.
    pub encoder: CommandEncoder,
    /// The maximum number of in-flight operations per client.
    pub pipeline: usize,
    /// TLS and the login.
    pub access: AccessArgs,
    /// How long a reply, or a connection, may take.
    pub reply_timeout: Duration,
    /// The start time of the run.
    pub origin: Instant,
    /// The number of completed operations, measured or not.
    pub ended: Arc<AtomicU64>,
}

/// One client, on one connection at a time.
pub struct BenchClient {
    /// `host:port` of the server.
    pub address: String,
    /// When its operations are due.
    pub pace: ClientPace,
    /// Generates the operations.
    pub workload: Workload,
    /// Wakes the client when an operation is due.
    pub alarm: Arc<Notify>,
    /// State shared with other clients.
    pub shared: Rc<SharedByClients>,
}

/// An in-flight operation.
#[derive(Clone, Copy)]
struct OperationUnderWay {
    since: u64,
    sent_at: u64,
    key: u64,
    verb: Verb,
}

/// Why a connection became unusable.
struct ConnectionLoss {
    kind: &'static str,
    example: String,
}

impl BenchClient {
    /// Runs until the pace ends. Reconnects if the connection is lost.
    pub async fn drive(mut self) {
        let mut pause = BACKOFF.0;
        let mut alone_since = self.now();
        loop {
            let connecting =
                timeout(self.shared.reply_timeout, dial(&self.address, &self.shared.access));
            let lost = match connecting.await {
                Ok(Ok(mut stream)) => match self.converse(&mut stream).await {
                    Ok(()) => return,
                    Err(lost) => {
                        (pause, alone_since) = (BACKOFF.0, self.now());
                        lost
                    }
                },
                Ok(Err(error)) => {
                    ConnectionLoss { kind: "cannot connect", example: error.to_string() }
                }
                Err(_) => {
                    ConnectionLoss { kind: "cannot connect", example: "no answer".to_owned() }
                }
            };
            let now = self.now();
            if self.pace.counts(now) {
                self.shared.tally.borrow_mut().fail(lost.kind, &lost.example, 1);
            }
            let alone = Duration::from_nanos(now - alone_since);
            if self.pace.is_over(now) || (!self.pace.has_end() && alone > self.shared.reply_timeout)
            {
                return;
            }
            sleep(pause).await;
            pause = (pause * 2).min(BACKOFF.1);
        }
    }

    async fn converse(&mut self, stream: &mut Stream) -> Result<(), ConnectionLoss> {
        let mut talk = ConnectionState::new(self.shared.values.bytes());
        let result = self.talk(stream, &mut talk).await;
        if result.is_err() {
            let counted = talk.flights.iter().filter(|flight| self.pace.counts(flight.since));
            let count = counted.count() as u64;
            if count > 0 {
                self.shared.tally.borrow_mut().fail("no reply", "the connection was lost", count);
            }
        }
        result
    }

    async fn talk(
        &mut self,
        stream: &mut Stream,
        talk: &mut ConnectionState,
    ) -> Result<(), ConnectionLoss> {
        let mut watch = interval(WATCH);
        watch.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let waits_for_time = match self.fill(talk) {
                DueTime::Over if talk.flights.is_empty() => return Ok(()),
                DueTime::Over | DueTime::Since(_) => false,
                DueTime::At(_) => true,
            };
            talk.send(stream)?;
            let interest = match talk.is_all_sent() && !stream.has_unsent() {
                true => Interest::READABLE,
                false => Interest::READABLE | Interest::WRITABLE,
            };
            tokio::select! {
                biased;
                ready = stream.tcp().ready(interest) => {
                    if ready?.is_readable() {
                        talk.receive(stream)?;
                        self.settle(talk)?;
                    }
                }
                () = self.alarm.notified(), if waits_for_time => {}
                _ = watch.tick() => self.watch(talk)?,
            }
        }
    }

    /// Generates commands while there is room, and returns why it stopped.
    fn fill(&mut self, talk: &mut ConnectionState) -> DueTime {
        let now = self.now();
        while talk.flights.len() < self.shared.pipeline && talk.out.len() < OUT_BYTES_MAX {
            match self.pace.next(now) {
                DueTime::Since(since) => {
                    let (verb, key) = self.workload.next();
                    let SharedByClients { encoder, values, .. } = &*self.shared;
                    match verb {
                        Verb::Get => encoder.get(&mut talk.out, key),
                        Verb::Put => encoder.set(&mut talk.out, key, values.of(key)),
                    }
                    talk.flights.push_back(OperationUnderWay { since, sent_at: now, key, verb });
                }
                not_now => return not_now,
            }
        }
        DueTime::Since(now)
    }

    /// Handles all replies that are complete.
    fn settle(&mut self, talk: &mut ConnectionState) -> Result<(), ConnectionLoss> {
        let now = self.now();
        let mut tally = self.shared.tally.borrow_mut();
        let mut ended = 0;
        let value_bytes_max = self.shared.values.bytes().max(VALUE_BYTES_MAX_MIN);
        loop {
            let bytes = &talk.input[talk.start..talk.end];
            let Some((reply, length)) = resp::parse(bytes, value_bytes_max)? else { break };
            let Some(flight) = talk.flights.pop_front() else {
                let example = format!("unexpected reply: {}", text_of(reply));
                return Err(ConnectionLoss { kind: "protocol", example });
            };
            ended += 1;
            if self.pace.counts(flight.since) {
                tally.last_reply_at = now;
                match self.judge(flight, reply) {
                    Ok(()) => tally.succeed(flight.verb, now.saturating_sub(flight.since)),
                    Err((kind, example)) => tally.fail(&kind, &example, 1),
                }
            }
            talk.start += length;
        }
        self.shared.ended.fetch_add(ended, Ordering::Relaxed);
        Ok(())
    }

    /// Checks a reply against the expected one.
    #[inline]
    fn judge(
        &self,
        flight: OperationUnderWay,
        reply: RespReply<'_>,
    ) -> Result<(), (String, String)> {
        match (flight.verb, reply) {
            (Verb::Put, RespReply::Simple(b"OK")) => Ok(()),
            (Verb::Get, RespReply::Bulk(value)) if value == self.shared.values.of(flight.key) => {
                Ok(())
            }
            (_, RespReply::Error(line)) => {
                let line = String::from_utf8_lossy(&line[..line.len().min(200)]).into_owned();
                let code = line.split(' ').next().unwrap_or_default();
                Err((code.chars().take(32).collect(), line))
            }
            (Verb::Get, RespReply::Bulk(_)) => wrong("wrong value", flight.key),
            (Verb::Get, RespReply::Null) => wrong("missing", flight.key),
            (_, odd) => Err(("odd reply".to_owned(), text_of(odd))),
        }
    }

    fn watch(&self, talk: &ConnectionState) -> Result<(), ConnectionLoss> {
        let Some(oldest) = talk.flights.front() else { return Ok(()) };
        let waited = Duration::from_nanos(self.now().saturating_sub(oldest.sent_at));
        if waited > self.shared.reply_timeout {
            let example = format!("nothing for {waited:.1?}");
            return Err(ConnectionLoss { kind: "timed out", example });
        }
        Ok(())
    }

    fn now(&self) -> u64 {
        u64::try_from(self.shared.origin.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }
}

/// The state of one connection.
struct ConnectionState {
    flights: VecDeque<OperationUnderWay>,
    out: Vec<u8>,
    sent: usize,
    /// Bytes received; those that have not been handled lie between `start` and `end`.
    input: Vec<u8>,
    start: usize,
    end: usize,
}

impl ConnectionState {
    fn new(value_bytes: usize) -> Self {
        Self {
            flights: VecDeque::new(),
            out: Vec::with_capacity(IN_BYTES_MIN),
            sent: 0,
            input: vec![0; IN_BYTES_MIN.max(2 * value_bytes)],
            start: 0,
            end: 0,
        }
    }

    fn is_all_sent(&self) -> bool {
        self.out.is_empty()
    }

    /// Sends as much as the socket accepts.
    fn send(&mut self, stream: &mut Stream) -> Result<(), ConnectionLoss> {
        self.sent += stream.send_now(&self.out[self.sent..])?;
        if self.sent == self.out.len() {
            self.out.clear();
            self.sent = 0;
        }
        Ok(())
    }

    /// Reads as many available bytes as fit into the buffer.
    fn receive(&mut self, stream: &mut Stream) -> Result<(), ConnectionLoss> {
        if self.end == self.input.len() {
            self.make_room();
        }
        match stream.try_read(&mut self.input[self.end..]) {
            Ok(0) => Err(ConnectionLoss { kind: "connection lost", example: "closed".to_owned() }),
            Ok(count) => {
                self.end += count;
                Ok(())
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Moves the unfinished reply to the front; the buffer grows only when that reply fills it,
    /// and the parser bounds how long one can be.
    fn make_room(&mut self) {
        self.input.copy_within(self.start..self.end, 0);
        self.end -= self.start;
        self.start = 0;
        if self.end == self.input.len() {
            self.input.resize(2 * self.end, 0);
        }
    }
}

fn wrong(kind: &str, key: u64) -> Result<(), (String, String)> {
    Err((kind.to_owned(), format!("key {key}")))
}

fn text_of(reply: RespReply<'_>) -> String {
    match reply {
        RespReply::Simple(text) | RespReply::Error(text) | RespReply::Bulk(text) => {
            String::from_utf8_lossy(&text[..text.len().min(80)]).into_owned()
        }
        RespReply::Integer(number) => number.to_string(),
        RespReply::Null => "null".to_owned(),
    }
}

impl From<io::Error> for ConnectionLoss {
    fn from(error: io::Error) -> Self {
        Self { kind: "connection lost", example: error.to_string() }
    }
}

impl From<ProtocolError> for ConnectionLoss {
    fn from(error: ProtocolError) -> Self {
        Self { kind: "protocol", example: error.to_string() }
    }
}
