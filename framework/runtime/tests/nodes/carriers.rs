//! Which carrier a link gets, and what a plain one does with bad input.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use peer_ring::security::{CertificateFiles, PeerTls};
use peer_ring::{App, Config, Key, LinkCarrier, Node, Plan, Records};
use peer_ring_proto::hello::{PeerIdentity, RefusalCode};
use peer_ring_proto::{Frame, RawFrame, WireLimits};
use peer_ring_testkit::certificates::Certificates;
use peer_ring_testkit::{PATIENCE, until_async};
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy, copy_bidirectional, sink};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::peers::{alone_and_last, hello, identity, pair};
use LinkCarrier::{Grpc, Plain};

/// With a keepalive of about a minute. Later releases must take these bytes.
const PREFACE: &[u8] = b"\x89peer-ring plain link 1\r\n\r\n\0\0\xff\xff";

/// Stores a value of the given size at both nodes.
#[derive(Clone)]
struct Fill;

impl App for Fill {
    const NAME: &'static str = "fill";
    type Command = usize;
    type Reply = ();

    fn key(_: &usize) -> Key {
        Key::from("key")
    }

    fn plan(&self, _: &usize) -> Plan {
        Plan::primary(2, 2)
    }

    fn handle(&mut self, records: &mut Records<'_>, bytes: usize) {
        records.put("key", vec![7; bytes]);
    }
}

/// What a proxy does with a connection that is not HTTP/2.
#[derive(Clone, Copy, Debug)]
enum Other {
    Pass,
    Close,
    Answer400,
    Swallow,
}

/// A proxy before each node of a pair.
struct Proxies {
    configs: [Config; 2],
    /// The open connections that were passed on: plain, and HTTP/2.
    open: Arc<[AtomicUsize; 2]>,
    /// Nothing is passed on until this is set.
    is_running: watch::Sender<bool>,
}

impl Proxies {
    async fn start(other: Other) -> Self {
        let (is_running, open) = (watch::Sender::new(true), Arc::default());
        let mut proxies = Self { configs: pair(), open, is_running };
        for at in 0..2 {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
            for config in &mut proxies.configs {
                config.members[at].address = listener.local_addr().unwrap().to_string();
                config.timeout = PATIENCE;
            }
            let (to, open) = (proxies.configs[at].listen, Arc::clone(&proxies.open));
            let mut is_running = proxies.is_running.subscribe();
            tokio::spawn(async move {
                while let Ok((client, _)) = listener.accept().await {
                    is_running.wait_for(|it| *it).await.unwrap();
                    tokio::spawn(relay(client, to, other, Arc::clone(&open)));
                }
            });
        }
        proxies
    }

    /// The second node listens before the first dials it, since a proxy without a node behind it just closes.
    fn launch(&self, [first, second]: [LinkCarrier; 2]) -> [Node<Fill>; 2] {
        let second = launch(&self.configs[1], second);
        [launch(&self.configs[0], first), second]
    }

    /// Waits until both links stand, and have this carrier.
    async fn linked(&self, nodes: &[Node<Fill>; 2], carrier: LinkCarrier) {
        let wanted = if carrier == Plain { [2, 0] } else { [0, 2] };
        for node in nodes {
            let stand = async || {
                node.handle().stats().await.links.len() == 2
                    && self.open.each_ref().map(|it| it.load(Ordering::Relaxed)) == wanted
            };
            until_async(&format!("both links are {carrier:?}"), PATIENCE, stand).await;
        }
    }
}

async fn relay(
    mut client: TcpStream,
    to: SocketAddr,
    other: Other,
    open: Arc<[AtomicUsize; 2]>,
) -> std::io::Result<()> {
    let mut first = [0];
    client.peek(&mut first).await?;
    let is_http2 = first == *b"P";
    match if is_http2 { Other::Pass } else { other } {
        Other::Pass => {
            let mut node = TcpStream::connect(to).await?;
            open[usize::from(is_http2)].fetch_add(1, Ordering::Relaxed);
            let _ = copy_bidirectional(&mut client, &mut node).await;
            open[usize::from(is_http2)].fetch_sub(1, Ordering::Relaxed);
            return Ok(());
        }
        Other::Close => return Ok(()),
        Other::Answer400 => client.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await?,
        Other::Swallow => {}
    }
    copy(&mut client, &mut sink()).await.map(drop)
}

fn launch(config: &Config, carrier: LinkCarrier) -> Node<Fill> {
    Node::builder().config(config.clone()).link_carrier(carrier).app(Fill).launch().unwrap()
}

async fn carry_small_and_large_messages(nodes: &[Node<Fill>; 2]) {
    for node in nodes {
        timeout(PATIENCE, node.ready()).await.unwrap();
    }
    for (node, bytes) in nodes.iter().cycle().zip([1, 1, 3_000_000, 3_000_000]) {
        node.ask(bytes).await.unwrap();
    }
}

#[actix_rt::test]
async fn links_are_plain_unless_either_end_is_set_to_grpc() {
    for (ends, carrier) in
        [([Plain; 2], Plain), ([Plain, Grpc], Grpc), ([Grpc, Plain], Grpc), ([Grpc; 2], Grpc)]
    {
        let proxies = Proxies::start(Other::Pass).await;
        let nodes = proxies.launch(ends);
        proxies.linked(&nodes, carrier).await;
        carry_small_and_large_messages(&nodes).await;
    }
}

#[actix_rt::test]
async fn nodes_with_tls_and_routes_on_their_port_link_with_either_carrier() {
    let files = Certificates::naming(&[&PeerTls::name_of("peer-ring")]);
    let own = CertificateFiles { certificate: files.cert.clone(), key: files.key.clone() };
    for carrier in [Plain, Grpc] {
        let nodes = pair().map(|mut config| {
            config.tls = Some(PeerTls::watch(&own, &files.ca, &config.cluster).unwrap());
            let node = Node::builder().config(config).link_carrier(carrier).app(Fill);
            node.routes(|_| axum::Router::new()).launch().unwrap()
        });
        carry_small_and_large_messages(&nodes).await;
    }
}

#[actix_rt::test]
async fn a_proxy_that_passes_only_http2_gets_grpc_however_it_treats_the_rest() {
    for other in [Other::Close, Other::Answer400, Other::Swallow] {
        let proxies = Proxies::start(other).await;
        let nodes = proxies.launch([Plain; 2]);
        proxies.linked(&nodes, Grpc).await;
        carry_small_and_large_messages(&nodes).await;
    }
}

#[actix_rt::test]
async fn a_peer_that_is_slow_to_answer_still_gets_plain_links() {
    let proxies = Proxies::start(Other::Pass).await;
    proxies.is_running.send_replace(false);
    let nodes = proxies.launch([Plain; 2]);
    sleep(proxies.configs[0].links.connect_timeout / 3).await;
    proxies.is_running.send_replace(true);
    proxies.linked(&nodes, Plain).await;
}

#[actix_rt::test]
async fn the_carrier_follows_a_peer_that_is_rolled_back_and_upgraded_again() {
    let proxies = Proxies::start(Other::Pass).await;
    let mut nodes = proxies.launch([Plain; 2]);
    proxies.linked(&nodes, Plain).await;
    for carrier in [Grpc, Plain] {
        let [first, second] = nodes;
        proxies.is_running.send_replace(false);
        second.stop_for_a_while().await;
        nodes = [first, launch(&proxies.configs[1], carrier)];
        proxies.is_running.send_replace(true);
        proxies.linked(&nodes, carrier).await;
    }
}

fn framed(RawFrame(frame): RawFrame) -> Vec<u8> {
    let length = u32::try_from(frame.len()).unwrap();
    [&length.to_be_bytes()[..], &(!length).to_be_bytes(), &frame].concat()
}

/// All that a node sends in response to `bytes`, until it closes the connection.
async fn response(address: SocketAddr, bytes: &[u8]) -> Vec<u8> {
    let (mut socket, mut response) = (TcpStream::connect(address).await.unwrap(), Vec::new());
    socket.write_all(bytes).await.unwrap();
    // A reset is a close too.
    let _ = timeout(PATIENCE, socket.read_to_end(&mut response)).await.unwrap();
    response
}

/// A node by itself that has no time-out within a test.
async fn patient_node() -> (Node<Fill>, SocketAddr) {
    let mut config = alone_and_last();
    (config.links.connect_timeout, config.links.keepalive) = (PATIENCE * 2, PATIENCE * 2);
    let node = launch(&config, Plain);
    node.until_ring().await.unwrap();
    (node, config.listen)
}

#[actix_rt::test]
async fn a_stranger_on_a_plain_connection_is_told_why_it_is_refused() {
    let (_node, address) = patient_node().await;
    let stranger = PeerIdentity { cluster: "elsewhere".to_owned(), ..identity("n1") };
    let mut frames = response(address, &[PREFACE, &framed(hello(stranger))].concat()).await;
    let mut frames = frames.split_off(PREFACE.len());
    while frames[0] == 0x80 {
        frames.drain(..8);
    }
    let frame = Frame::decode_first(RawFrame(frames.split_off(8).into()), &WireLimits::default());
    assert!(matches!(frame, Ok(Frame::Goodbye(it)) if it.code == RefusalCode::ForeignCluster));
}

#[actix_rt::test]
async fn noise_at_any_step_of_a_plain_link_closes_it_without_a_time_out() {
    let (node, address) = patient_node().await;
    let (noise, hello) = ([0x55; 40], framed(hello(identity("n1"))));
    let noisy_frame = framed(RawFrame(noise.to_vec().into()));
    for before in [&[][..], &PREFACE[..1], PREFACE, &[PREFACE, &hello].concat()] {
        for noise in [&noise[..], &noisy_frame, b"\x7f\xff\xff\xff\x80\0\0\0 is too long a frame"] {
            response(address, &[before, noise].concat()).await;
        }
    }
    let has_none = async || node.handle().stats().await.links.is_empty();
    until_async("no link is left", PATIENCE, has_none).await;
    assert!(node.handle().is_ready());
}

#[actix_rt::test]
async fn a_header_that_was_changed_on_its_way_costs_the_link_and_is_counted() {
    let (node, address) = patient_node().await;
    let header = b"\0\0\x10\x05\xff\xff\xff\xfa";
    response(address, &[PREFACE, &framed(hello(identity("n1"))), header].concat()).await;
    let is_counted = async || node.handle().stats().await.frames_damaged == 1;
    until_async("the damage is counted", PATIENCE, is_counted).await;
}

#[actix_rt::test]
async fn a_connection_that_stalls_before_its_hello_is_closed() {
    let mut config = alone_and_last();
    (config.links.connect_timeout, config.links.keepalive) =
        (Duration::from_millis(100), PATIENCE * 2);
    let _node = launch(&config, Plain);
    let half_a_hello = [PREFACE, &framed(hello(identity("n1")))[..20]].concat();
    for bytes in [&[][..], &PREFACE[..5], PREFACE, &half_a_hello] {
        response(config.listen, bytes).await;
    }
}
