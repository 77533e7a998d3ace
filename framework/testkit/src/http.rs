//! An HTTP client that keeps its connection, as long as that lasts.

pub mod raw;

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};

use crate::PATIENCE;

/// A client of one node.
pub struct Client {
    address: SocketAddr,
    connection: Option<BufReader<TcpStream>>,
    headers: String,
}

/// An answer.
#[derive(Debug, Default)]
pub struct Answer {
    /// The status code.
    pub status: u16,
    /// The body.
    pub body: String,
    headers: Vec<(String, String)>,
}

impl Answer {
    /// The value of a header, whose name is given in lower case.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(it, _)| it == name).map(|(_, value)| value.as_str())
    }

    /// The body as JSON; null if it is none.
    pub fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.body).unwrap_or_default()
    }

    /// The status code and the body.
    pub fn pair(&self) -> (u16, &str) {
        (self.status, &self.body)
    }
}

impl Client {
    /// A client of the node at this address.
    pub fn new(address: SocketAddr) -> Self {
        Self { address, connection: None, headers: "host: x\r\n".to_owned() }
    }

    /// Adds a line to the head of each request.
    pub fn with_header(self, line: &str) -> Self {
        Self { headers: format!("{}{line}\r\n", self.headers), ..self }
    }

    /// The node's address.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Sends a GET. Returns `None` if there is no response.
    pub fn get(&mut self, path: &str) -> Option<Answer> {
        self.ask("GET", path, "")
    }

    /// Sends a PUT. Returns `None` if there is no response.
    pub fn put(&mut self, path: &str, body: &str) -> Option<Answer> {
        self.ask("PUT", path, body)
    }

    /// Sends a DELETE. Returns `None` if there is no response.
    pub fn delete(&mut self, path: &str) -> Option<Answer> {
        self.ask("DELETE", path, "")
    }

    /// Sends a POST. Returns `None` if there is no response.
    pub fn post(&mut self, path: &str, body: &str) -> Option<Answer> {
        self.ask("POST", path, body)
    }

    /// Sends a PATCH. Returns `None` if there is no response.
    pub fn patch(&mut self, path: &str, body: &str) -> Option<Answer> {
        self.ask("PATCH", path, body)
    }

    /// The value of the metric with this name and labels; `None` if it is not reported.
    pub fn metric(&mut self, name: &str) -> Option<u64> {
        let value = |line: &str| line.strip_prefix(name)?.strip_prefix(' ')?.trim().parse().ok();
        self.get("/metrics")?.body.lines().find_map(value)
    }

    /// A raw connection, for sending invalid requests.
    pub fn raw(&self) -> TcpStream {
        TcpStream::connect(self.address).unwrap()
    }

    /// Sends a request. Returns `None` if there is no response.
    pub fn ask(&mut self, method: &str, path: &str, body: &str) -> Option<Answer> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.connect()?,
        };
        let (headers, length) = (&self.headers, body.len());
        let head = format!("{method} {path} HTTP/1.1\r\n{headers}content-length: {length}\r\n\r\n");
        connection.get_mut().write_all((head + body).as_bytes()).ok()?;
        let answer = read(&mut connection)?;
        self.connection = (answer.header("connection") != Some("close")).then_some(connection);
        Some(answer)
    }

    fn connect(&self) -> Option<BufReader<TcpStream>> {
        let stream = TcpStream::connect_timeout(&self.address, PATIENCE).ok()?;
        stream.set_read_timeout(Some(PATIENCE)).ok()?;
        stream.set_nodelay(true).ok()?;
        Some(BufReader::new(stream))
    }
}

fn read(connection: &mut BufReader<TcpStream>) -> Option<Answer> {
    let mut line = String::new();
    connection.read_line(&mut line).ok()?;
    let status = line.split(' ').nth(1)?.parse().ok()?;
    let (mut length, mut headers) = (0, Vec::new());
    loop {
        line.clear();
        connection.read_line(&mut line).ok()?;
        let Some((name, value)) = line.trim_end().split_once(": ") else { break };
        if name.eq_ignore_ascii_case("content-length") {
            length = value.parse().ok()?;
        }
        headers.push((name.to_ascii_lowercase(), value.to_owned()));
    }
    let mut body = vec![0; length];
    connection.read_exact(&mut body).ok()?;
    Some(Answer { status, body: String::from_utf8_lossy(&body).into_owned(), headers })
}
