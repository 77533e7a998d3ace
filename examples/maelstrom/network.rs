//! Byte streams over Maelstrom's network, which loses, delays and reorders messages.
//!
//! A stream travels as numbered segments, and the receiver puts them in order. Nothing is sent twice:
//! after a loss the stream stalls, the link's keepalive fails, and the node connects again.

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use peer_ring::Transport;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until, timeout};

const SEGMENT_BYTES_MAX: usize = 48 * 1024;
/// A stream that gets no segment in order for this long is closed.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// Maelstrom takes a message to a node that it has not started yet for a bug.
const FIRST_DIAL_AFTER: Duration = Duration::from_secs(1);

#[derive(Serialize, Deserialize)]
#[serde(tag = "type", rename = "segment")]
struct Segment {
    /// The node that opened the stream, and its count of streams.
    stream: (String, u64),
    number: u64,
    /// In Base64. The last segment is empty.
    bytes: String,
}

/// The streams of this process. Segments may arrive before the node has its name.
#[derive(Clone)]
pub struct Network(Arc<Streams>);

struct Streams {
    open: Mutex<HashMap<(String, u64), mpsc::UnboundedSender<Segment>>>,
    accepted: mpsc::UnboundedSender<Accepted>,
    incoming: tokio::sync::Mutex<mpsc::UnboundedReceiver<Accepted>>,
    count: AtomicU64,
}

type Accepted = ((String, u64), mpsc::UnboundedReceiver<Segment>);

/// The transport of a node.
pub struct Endpoint {
    network: Network,
    name: String,
    started: Instant,
}

impl Default for Network {
    fn default() -> Self {
        let ((accepted, incoming), (open, count)) = (mpsc::unbounded_channel(), Default::default());
        Self(Arc::new(Streams { open, accepted, incoming: incoming.into(), count }))
    }
}

impl Network {
    pub fn of(&self, name: &str) -> Endpoint {
        Endpoint { network: self.clone(), name: name.to_owned(), started: Instant::now() }
    }

    pub fn receive(&self, from: &str, body: Value) {
        let Ok(segment) = serde_json::from_value::<Segment>(body) else { return };
        // Any segment may be the first to arrive. A late one opens a stream that just falls silent.
        if segment.stream.0 == from && !self.streams().contains_key(&segment.stream) {
            self.0.accepted.send((segment.stream.clone(), self.open(segment.stream.clone()))).ok();
        }
        self.streams().get(&segment.stream).map(|stream| stream.send(segment));
    }

    fn open(&self, stream: (String, u64)) -> mpsc::UnboundedReceiver<Segment> {
        let (sender, segments) = mpsc::unbounded_channel();
        self.streams().insert(stream, sender);
        segments
    }

    fn streams(&self) -> MutexGuard<'_, HashMap<(String, u64), mpsc::UnboundedSender<Segment>>> {
        self.0.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Endpoint {
    /// Carries a stream to and from `peer`, and returns the node's end of it.
    fn carry(&self, peer: String, (stream, mut segments): Accepted) -> DuplexStream {
        let (inner, outer) = tokio::io::duplex(SEGMENT_BYTES_MAX);
        let ((mut from_node, mut to_node), name, network) =
            (tokio::io::split(outer), self.name.clone(), self.network.clone());
        tokio::spawn(async move {
            let send = async {
                let mut buffer = vec![0; SEGMENT_BYTES_MAX];
                for number in 0.. {
                    let length = from_node.read(&mut buffer).await.unwrap_or(0);
                    let segment = Segment {
                        stream: stream.clone(),
                        number,
                        bytes: BASE64_STANDARD.encode(&buffer[..length]),
                    };
                    crate::send(&name, &peer, &serde_json::json!(segment));
                    if length == 0 {
                        break;
                    }
                }
            };
            let receive = async {
                let mut early = BTreeMap::new();
                for next in 0.. {
                    let arrives = async {
                        while !early.contains_key(&next) {
                            early
                                .extend([segments.recv().await.map(|it| (it.number, it.bytes))?]);
                        }
                        BASE64_STANDARD
                            .decode(early.remove(&next)?)
                            .ok()
                            .filter(|bytes| !bytes.is_empty())
                    };
                    to_node.write_all(&timeout(SILENCE_MAX, arrives).await.ok()??).await.ok()?;
                }
                Some(())
            };
            tokio::select! {
                () = send => {}
                _ = receive => {}
            }
            network.streams().remove(&stream);
        });
        inner
    }
}

impl Transport for Endpoint {
    type Stream = DuplexStream;

    async fn connect(&self, peer: &str) -> io::Result<DuplexStream> {
        sleep_until(self.started + FIRST_DIAL_AFTER).await;
        let stream = (self.name.clone(), self.network.0.count.fetch_add(1, Ordering::Relaxed));
        Ok(self.carry(peer.to_owned(), (stream.clone(), self.network.open(stream))))
    }

    async fn accept(&self) -> io::Result<DuplexStream> {
        let accepted =
            self.network.0.incoming.lock().await.recv().await.ok_or(io::ErrorKind::BrokenPipe)?;
        Ok(self.carry(accepted.0.0.clone(), accepted))
    }
}
