//! A Redis client that sends inline commands, and shows each reply or push as one line, with its type.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};

use crate::PATIENCE;

/// A connection whose reads time out.
pub fn connect(address: SocketAddr) -> BufReader<TcpStream> {
    let stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    BufReader::new(stream)
}

/// A connection.
pub struct Redis(pub BufReader<TcpStream>);

impl Redis {
    /// Connects to a port of 127.0.0.1.
    pub fn at(port: u16) -> Self {
        Self(connect((Ipv4Addr::LOCALHOST, port).into()))
    }

    /// Sends commands, one to a line.
    pub fn send(&mut self, lines: &str) -> &mut Self {
        self.0.get_mut().write_all(format!("{lines}\r\n").as_bytes()).unwrap();
        self
    }

    /// Sends a command, and reads the next reply.
    pub fn ask(&mut self, line: &str) -> String {
        self.send(line).next()
    }

    /// The next reply or push. It is empty when the connection has ended.
    #[expect(clippy::should_implement_trait, reason = "a connection is no collection")]
    pub fn next(&mut self) -> String {
        let mut line = String::new();
        _ = self
            .0
            .read_line(&mut line)
            .inspect_err(|it| assert_eq!(it.kind(), std::io::ErrorKind::ConnectionReset));
        let (kind, rest) = line.trim_end().split_at(line.len().min(1));
        match (kind, rest.parse::<usize>()) {
            ("$" | "=", Ok(length)) => {
                let mut text = vec![0; length + 2];
                let is_whole = self.0.read_exact(&mut text).is_ok();
                String::from_utf8_lossy(&text[..if is_whole { length } else { 0 }]).into()
            }
            ("*" | ">" | "~" | "%", Ok(count)) => {
                let parts = (0..count << usize::from(kind == "%")).map(|_| self.next());
                format!("{kind}[{}]", parts.collect::<Vec<_>>().join(" "))
            }
            _ => line.trim_end().to_owned(),
        }
    }

    /// The next `count` replies or pushes.
    pub fn take(&mut self, count: usize) -> Vec<String> {
        (0..count).map(|_| self.next()).collect()
    }
}
