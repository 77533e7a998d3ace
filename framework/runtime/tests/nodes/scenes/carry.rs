//! Takes frames from one end of a stream and delivers them to the other at their arrival time.

use std::collections::VecDeque;

use futures::StreamExt;
use peer_ring::test_node::Inbound;
use peer_ring_proto::RawFrame;
use peer_ring_sim::world::Hop;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::time::{Duration, Instant, sleep, sleep_until};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::Status;

use super::network::{Network, Stream};

/// The retry interval for an end-of-stream notice that cannot be delivered.
const NEWS_AGAIN_AFTER: Duration = Duration::from_millis(200);

/// Sends `frames` over `way` and returns the frames that arrive.
pub fn carry(network: &Network, stream: &Stream, way: Hop, frames: Inbound) -> Inbound {
    let (sender, receiver) = unbounded_channel();
    let courier = Courier {
        network: network.clone(),
        stream: stream.clone(),
        way,
        to: sender,
        flying: VecDeque::new(),
    };
    tokio::spawn(courier.run(frames));
    UnboundedReceiverStream::new(receiver).boxed()
}

struct Courier {
    network: Network,
    stream: Stream,
    way: Hop,
    to: UnboundedSender<Result<RawFrame, Status>>,
    /// The frames in flight, in arrival order.
    flying: VecDeque<(Instant, RawFrame)>,
}

impl Courier {
    async fn run(mut self, frames: Inbound) {
        let mut frames = frames.fuse();
        let mut is_handshake = true;
        while !(frames.is_done() && self.flying.is_empty()) {
            let next_arrival = self.flying.front().map(|(at, _)| *at);
            tokio::select! {
                biased;
                () = self.stream.is_over() => break,
                () = self.to.closed() => {
                    self.stream.end();
                    break;
                }
                () = until(next_arrival) => self.deliver(),
                frame = frames.next(), if !frames.is_done() => {
                    if let Some(Ok(frame)) = frame {
                        self.send(frame, is_handshake);
                        is_handshake = false;
                    }
                }
            }
        }
        let Self { network, way, to, .. } = self;
        let tell = async {
            sleep(network.latency(way)).await;
            while network.is_cut(way) {
                sleep(NEWS_AGAIN_AFTER).await;
            }
            drop(to);
        };
        // The sender may not know yet that the stream has ended. Its further frames are lost.
        let discard = async { while frames.next().await.is_some() {} };
        tokio::join!(tell, discard);
    }

    fn send(&mut self, frame: RawFrame, is_handshake: bool) {
        let Some(arrival) = self.network.arrival(self.way, is_handshake) else {
            return;
        };
        let before = self.flying.back().map(|(at, _)| *at);
        self.flying.push_back((before.map_or(arrival, |before| arrival.max(before)), frame));
    }

    fn deliver(&mut self) {
        let (_, frame) = self.flying.pop_front().unwrap();
        // If the receiver is gone, the stream is about to end.
        let _ = self.to.send(Ok(frame));
    }
}

async fn until(arrival: Option<Instant>) {
    match arrival {
        Some(at) => sleep_until(at).await,
        None => std::future::pending().await,
    }
}
