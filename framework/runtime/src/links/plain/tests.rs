use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures::stream::{iter, pending};
use peer_ring_testkit::{PATIENCE, until_async};
use tokio::net::{TcpListener, TcpStream};
use tonic::Code;

use super::flow::WINDOW_BYTES;
use super::*;

const FRAME_BYTES_MAX: usize = 4 * 1024 * 1024;
const LONG: Duration = Duration::from_secs(600);
/// Long enough that a late wake-up of the whole test is no silence: both ends share its thread.
const SHORT: Duration = Duration::from_millis(100);

async fn sockets() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let near = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    (near, listener.accept().await.unwrap().0)
}

async fn greet(socket: TcpStream, keepalive: Duration) -> io::Result<Connection<TcpStream>> {
    socket.set_nodelay(true).unwrap();
    let settings = LinkSettings { keepalive, connect_timeout: LONG, ..LinkSettings::default() };
    Connection::greet(socket, &settings, FRAME_BYTES_MAX).await
}

/// Two ends, with these keepalives.
async fn pair(keepalives: [Duration; 2]) -> [Connection<TcpStream>; 2] {
    let (near, far) = sockets().await;
    let (near, far) = join(greet(near, keepalives[0]), greet(far, keepalives[1])).await;
    [near.unwrap(), far.unwrap()]
}

/// An end, and the bare socket of its peer.
async fn with_bare_peer(keepalive: Duration) -> (Connection<TcpStream>, TcpStream) {
    let [near, far] = pair([keepalive, LONG]).await;
    (near, far.stream)
}

fn start(
    end: Connection<TcpStream>,
    frames: impl Stream<Item = RawFrame> + Send + 'static,
) -> Inbound {
    end.run(|inbound| (frames.map(Ok), inbound))
}

fn frame(bytes: usize) -> RawFrame {
    RawFrame((0..bytes).map(|at| (at % 251) as u8).collect())
}

async fn next(inbound: &mut Inbound) -> Option<Result<RawFrame, Status>> {
    timeout(PATIENCE, inbound.next()).await.unwrap()
}

async fn all(inbound: Inbound) -> Vec<RawFrame> {
    timeout(PATIENCE, inbound.map(Result::unwrap).collect()).await.unwrap()
}

#[tokio::test]
async fn frames_of_all_sizes_arrive_in_order_in_both_directions_at_once() {
    let sizes = [0, 1, 100, 16_376, 16_377, 70_000, FRAME_BYTES_MAX, 3, 300_000];
    let frames: Vec<_> = sizes.repeat(2).into_iter().map(frame).collect();
    let exchange = |end| start(end, iter(frames.clone()).chain(pending())).take(frames.len());
    let [near, far] = pair([LONG; 2]).await.map(|end| all(exchange(end).boxed()));
    assert!(join(near, far).await == (frames.clone(), frames));
}

#[tokio::test]
async fn a_frame_that_arrives_byte_by_byte_is_whole() {
    let (end, mut peer) = with_bare_peer(LONG).await;
    let mut inbound = start(end, pending());
    for byte in [&header(CREDIT_BIT)[..], &header(3), &frame(3).0].concat() {
        assert!(timeout(TICK_MIN, inbound.next()).await.is_err());
        peer.write_all(&[byte]).await.unwrap();
    }
    assert_eq!(next(&mut inbound).await.unwrap().unwrap(), frame(3));
}

#[tokio::test]
async fn no_more_than_a_window_leaves_the_queue_until_the_peer_has_read_it() {
    let ([near, far], taken) = (pair([LONG; 2]).await, Arc::new(AtomicUsize::new(0)));
    let counter = Arc::clone(&taken);
    let frames = iter(vec![frame(WINDOW_BYTES / 4); 40]).inspect(move |_| {
        counter.fetch_add(1, Ordering::Relaxed);
    });
    tokio::spawn(start(near, frames).count());
    let inbound = start(far, pending());
    until_async("it is full", PATIENCE, async || taken.load(Ordering::Relaxed) >= 4).await;
    sleep(SHORT).await;
    assert_eq!(taken.load(Ordering::Relaxed), 4);
    assert_eq!(all(inbound).await.len(), 40);
}

#[tokio::test]
async fn a_frame_above_the_limit_is_refused_by_its_header_alone() {
    let (end, mut peer) = with_bare_peer(LONG).await;
    peer.write_all(&header(FRAME_BYTES_MAX as u32 + 1)).await.unwrap();
    let error = next(&mut start(end, pending())).await.unwrap().unwrap_err();
    assert_eq!(error.message(), "a frame has 4194305 bytes, the maximum is 4194304");
    timeout(PATIENCE, peer.read_to_end(&mut Vec::new())).await.unwrap().unwrap();
}

#[test]
fn any_flipped_bit_of_a_header_is_noticed() {
    assert_eq!(word_of(header(300)), Some(300));
    let flipped = |bit: u32| (u64::from_be_bytes(header(300)) ^ (1_u64 << bit)).to_be_bytes();
    assert!((0..64).all(|bit| word_of(flipped(bit)).is_none()));
}

#[tokio::test]
async fn an_end_amid_a_frame_is_no_orderly_close() {
    let (end, mut peer) = with_bare_peer(LONG).await;
    peer.write_all(&[&header(3)[..], b"ab"].concat()).await.unwrap();
    peer.shutdown().await.unwrap();
    let error = next(&mut start(end, pending())).await.unwrap().unwrap_err();
    assert_eq!((error.code(), error.message()), (Code::Unavailable, "the connection broke"));
}

#[tokio::test]
async fn the_first_wrong_byte_ends_the_wait_for_a_preface() {
    let (near, mut far) = sockets().await;
    far.write_all(&[PREFACE[0], 0]).await.unwrap();
    assert!(timeout(PATIENCE, greet(near, LONG)).await.unwrap().is_err());
}

#[tokio::test]
async fn a_silent_peer_is_given_up_though_its_socket_is_open() {
    let (end, mut peer) = with_bare_peer(SHORT).await;
    let began = tokio::time::Instant::now();
    let error = next(&mut start(end, pending())).await.unwrap().unwrap_err();
    assert_eq!(error.message(), "the peer does not answer");
    assert!(began.elapsed() >= SHORT);
    timeout(PATIENCE, peer.read_to_end(&mut Vec::new())).await.unwrap().unwrap();
}

#[tokio::test]
async fn an_idle_peer_is_kept_though_it_has_a_longer_keepalive_and_reads_nothing() {
    let [near, far] = pair([SHORT, LONG]).await;
    let (mut inbound, _unread) = (start(near, pending()), start(far, pending()));
    assert!(timeout(SHORT * 6, inbound.next()).await.is_err());
}

#[tokio::test]
async fn an_end_that_has_paused_reading_does_not_blame_its_peer() {
    let [near, far] = pair([SHORT; 2]).await;
    let mut inbound = start(near, pending());
    let _far = start(far, iter([frame(1)]).chain(pending()));
    next(&mut inbound).await.unwrap().unwrap();
    sleep(SHORT * 4).await;
    assert!(timeout(SHORT, inbound.next()).await.is_err());
}

#[tokio::test]
async fn what_is_queued_at_a_close_arrives_though_the_peer_still_sends() {
    let ([near, far], frames) = (pair([LONG; 2]).await, vec![frame(WINDOW_BYTES); 8]);
    drop(start(near, iter(frames.clone())));
    assert!(all(start(far, futures::stream::repeat(frame(1_000)))).await == frames);
}

#[tokio::test]
async fn a_peer_that_ignores_a_close_is_dropped() {
    let (mut end, _peer) = with_bare_peer(LONG).await;
    end.timers.linger = SHORT;
    assert!(next(&mut start(end, iter([]))).await.unwrap().is_err());
}

#[tokio::test]
async fn a_flush_that_must_wait_is_finished() {
    // The socket buffers, as TLS does.
    let (near, mut far) = tokio::io::duplex(16);
    let frames = iter([frame(100)]).chain(pending()).map(Ok);
    tokio::spawn(writer::write(tokio::io::BufWriter::new(near), Arc::default(), frames));
    timeout(PATIENCE, far.read_exact(&mut [0; HEADER_BYTES + 100])).await.unwrap().unwrap();
}
