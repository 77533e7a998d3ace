use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;

use super::*;

fn at(address: &str) -> NodeClient<'_> {
    NodeClient { address, access: Box::leak(Box::default()) }
}

/// Asks a server that has sent `answer` and hung up, without reading anything.
async fn parse(answer: &[u8]) -> anyhow::Result<NodeAnswer> {
    let (connection, mut server) = io::duplex(1024);
    server.write_all(answer).await?;
    drop(server);
    let request = at("h:1").request("POST", "/", &[], &vec![0; 4 * PIPE_BYTES_MAX]).unwrap();
    text(exchange(connection, request, ANSWER_BYTES_MAX).await?)
}

#[test]
fn an_order_never_goes_to_this_machine_in_place_of_another() {
    let went = |asked, operate: &str| reachable(asked, operate.parse().unwrap()).ok();
    assert_eq!(went("far:7501", "0.0.0.0:7701").as_deref(), Some("far:7701"));
    assert_eq!(went("far:7501", "10.0.0.1:7701").as_deref(), Some("10.0.0.1:7701"));
    assert_eq!(went("localhost:7501", "127.0.0.1:7701").as_deref(), Some("127.0.0.1:7701"));
    assert_eq!(went("far:7501", "127.0.0.1:7701"), None);
}

#[tokio::test]
async fn an_answer_has_a_status_and_a_body() {
    let answer = parse(b"HTTP/1.0 503 Service Unavailable\r\ncontent-length: 2\r\n\r\nno").await;
    assert_eq!(answer.unwrap(), NodeAnswer { status: 503, body: "no".to_owned() });
}

#[tokio::test]
async fn a_body_is_announced() {
    let ((connection, mut server), mut said) = (io::duplex(1024), String::new());
    let request = at("h:1").request("POST", "/v1/leave", &[], b"{}").unwrap();
    tokio::spawn(exchange(connection, request, 0));
    while !said.ends_with('}') {
        said.push(server.read_u8().await.unwrap().into());
    }
    assert!(said.starts_with("POST /v1/leave HTTP/1.0\r\nHost: h:1\r\n"), "{said}");
    assert!(said.ends_with("Content-Length: 2\r\n\r\n{}"), "{said}");
}

#[tokio::test]
async fn what_is_not_http_is_refused() {
    for odd in [&b"-ERR unknown command\r\n\r\n"[..], b"", b"HTTP/1.1 ok\r\n\r\n", b"\xff\r\n"] {
        assert!(parse(odd).await.is_err());
    }
}

#[test]
fn a_key_cannot_leave_its_segment() {
    assert_eq!(segment("a/b?c=ü"), "a%2Fb%3Fc%3D%C3%BC");
}

#[tokio::test]
async fn a_port_that_is_not_for_http_is_named() {
    let said = async |answer: &[u8]| parse(answer).await.unwrap_err().to_string();
    assert!(said(b"-ERR unknown command\r\n").await.contains("may be listen.resp"));
    assert!(said(b"\0\0\x18\x04\0\0\0\0\0\xff").await.contains("may be listen.peers"));
}

#[tokio::test]
async fn who_does_not_answer_is_nobody() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    // The kernel accepts the connection, as it does for a suspended process.
    let answer = at(&address).get_within("/healthz", Duration::from_millis(50)).await;
    let Err(AskError::Nobody(error)) = answer else { panic!("{answer:?}") };
    assert_eq!(error.to_string(), format!("{address}/healthz: no answer in 50ms"));
    let closing = std::thread::spawn(move || {
        (0..3).for_each(|_| drop(listener.accept()));
    });
    let answer = at(&address).get("/healthz").await;
    assert!(matches!(answer, Err(AskError::Nobody(_))), "{answer:?}");
    let answer = at(&address).order("POST", "/v1/leave", "").await;
    let Err(AskError::Nobody(error)) = answer else { panic!("{answer:?}") };
    assert!(error.to_string().ends_with("may still take effect"), "{error}");
    closing.join().unwrap();
}

#[tokio::test]
async fn a_refused_connection_asks_whether_a_node_runs() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    drop(listener);
    let Err(AskError::Nobody(error)) = at(&address).get("/healthz").await else {
        panic!("nobody listens there");
    };
    assert!(error.to_string().ends_with("is a node running there?"), "{error}");
}
