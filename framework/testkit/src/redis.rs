//! A Redis client that exposes every reply.

pub mod inline;

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

/// A connection.
pub struct Redis {
    reader: BufReader<TcpStream>,
}

impl Redis {
    /// Connects.
    pub fn to(address: SocketAddr) -> Self {
        let stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
        stream.set_write_timeout(Some(Duration::from_secs(20))).unwrap();
        stream.set_nodelay(true).unwrap();
        Self { reader: BufReader::new(stream) }
    }

    /// Sends words as one request, and reads the reply.
    pub fn ask(&mut self, words: &str) -> String {
        let arguments: Vec<_> = words.split(' ').map(str::as_bytes).collect();
        self.ask_bytes(&arguments)
    }

    /// Sends arguments as one request, and reads the reply.
    pub fn ask_bytes(&mut self, arguments: &[&[u8]]) -> String {
        self.send(&request(arguments));
        self.told()
    }

    /// Sends bytes.
    pub fn send(&mut self, bytes: &[u8]) {
        self.try_send(bytes).unwrap();
    }

    /// Sends bytes, or returns the socket error.
    pub fn try_send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.reader.get_mut().write_all(bytes)
    }

    /// Shuts down the write side.
    pub fn hang_up(&mut self) {
        self.reader.get_mut().shutdown(std::net::Shutdown::Write).unwrap();
    }

    /// The next reply, in readable form: `+OK`, `-ERR..`, `:1`, `value`, `nil`, `[a b]`, `{a b}`.
    pub fn told(&mut self) -> String {
        self.try_told().unwrap()
    }

    /// The next reply, or the read error.
    pub fn try_told(&mut self) -> io::Result<String> {
        let mut line = String::new();
        self.reader.read_line(&mut line)?;
        let line = line.strip_suffix("\r\n").ok_or(io::ErrorKind::UnexpectedEof)?.to_owned();
        let (kind, rest) = line.split_at(1);
        match (kind, rest) {
            ("$" | "*", "-1") | ("_", "") => Ok("nil".to_owned()),
            ("+" | "-" | ":", _) => Ok(line),
            ("$" | "=", length) => {
                let mut bytes = vec![0; length.parse::<usize>().unwrap() + 2];
                self.reader.read_exact(&mut bytes)?;
                bytes.truncate(bytes.len() - 2);
                Ok(bytes.escape_ascii().to_string())
            }
            ("*" | "~", count) => Ok(format!("[{}]", self.several(count.parse().unwrap())?)),
            ("%", count) => {
                let count: usize = count.parse().unwrap();
                Ok(format!("{{{}}}", self.several(count * 2)?))
            }
            other => panic!("{other:?}"),
        }
    }

    /// The length of the next value, which may be large. Any other reply is returned as the error.
    pub fn told_bytes(&mut self) -> Result<usize, String> {
        let mut line = String::new();
        self.reader.read_line(&mut line).unwrap();
        let length = line.strip_prefix('$').and_then(|length| length.trim_end().parse().ok());
        let length: usize = length.ok_or(line)?;
        let value = io::copy(&mut (&mut self.reader).take(length as u64 + 2), &mut io::sink());
        Ok(usize::try_from(value.unwrap()).unwrap() - 2)
    }

    fn several(&mut self, count: usize) -> io::Result<String> {
        let each: io::Result<Vec<_>> = (0..count).map(|_| self.try_told()).collect();
        Ok(each?.join(" "))
    }

    /// Whether the other side has closed.
    pub fn is_closed(&mut self) -> bool {
        !matches!(self.reader.read(&mut [0]), Ok(1..))
    }
}

/// A request as clients write it.
pub fn request(arguments: &[&[u8]]) -> Vec<u8> {
    let mut bytes = format!("*{}\r\n", arguments.len()).into_bytes();
    for argument in arguments {
        bytes.extend_from_slice(format!("${}\r\n", argument.len()).as_bytes());
        bytes.extend_from_slice(argument);
        bytes.extend_from_slice(b"\r\n");
    }
    bytes
}

impl Redis {
    /// Clones the connection, to send from another thread.
    pub fn another_end(&self) -> Self {
        Self { reader: BufReader::new(self.reader.get_ref().try_clone().unwrap()) }
    }

    /// All keys, page by page, with these options.
    pub fn scan(&mut self, options: &str) -> Vec<String> {
        let mut keys = Vec::new();
        let mut cursor = "0".to_owned();
        loop {
            let (next, found) = self.scan_page(&cursor, options);
            keys.extend(found);
            cursor = next;
            if cursor == "0" {
                return keys;
            }
        }
    }

    /// The next cursor, and the keys of one page.
    pub fn scan_page(&mut self, cursor: &str, options: &str) -> (String, Vec<String>) {
        let page = self.ask(&format!("SCAN {cursor} {options}"));
        let page = page.strip_prefix('[').and_then(|page| page.strip_suffix("]]")).unwrap();
        let (next, found) = page.split_once(" [").unwrap();
        let keys = found.split(' ').filter(|key| !key.is_empty()).map(str::to_owned);
        (next.to_owned(), keys.collect())
    }
}
