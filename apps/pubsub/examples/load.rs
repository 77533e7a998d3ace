//! A load for `apps/cli/figures/run pubsub`, on any server with Redis's protocol.
//!
//! Usage: `load PUBLISHERS_PORT SUBSCRIBERS_PORT TOPICS SUBSCRIBERS PIPELINE BYTES SECONDS`
//!
//! Each topic has a thread with one publisher and its subscribers. It publishes a pipeline of messages, and
//! checks that every subscriber gets them. It prints the deliveries, those a second, and the 99th percentile of
//! their latency in milliseconds.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

fn main() -> io::Result<()> {
    let numbers: Result<Vec<usize>, _> = std::env::args().skip(1).map(|it| it.parse()).collect();
    let Ok(&[from, to, topics, subscribers, pipeline, bytes, seconds]) = numbers.as_deref() else {
        return Err(io::Error::other("give seven numbers"));
    };
    let (payload, span) = ("x".repeat(bytes), Duration::from_secs(seconds as u64));
    let of_topic = |topic: String| {
        let (mut publisher, mut all) = (connect(from)?, Vec::new());
        for _ in 0..subscribers {
            let mut subscriber = connect(to)?;
            subscriber.write_all(array(&["SUBSCRIBE", &topic]).as_bytes())?;
            let confirmation = format!("*3\r\n{}:1\r\n", &array(&["subscribe", &topic])[4..]);
            expect(&mut subscriber, &confirmation, &mut Vec::new())?;
            all.push(subscriber);
        }
        let [requests, messages] =
            ["PUBLISH", "message"].map(|it| array(&[it, &topic, &payload]).repeat(pipeline));
        let replies = format!(":{subscribers}\r\n").repeat(pipeline);
        let (began, mut latencies, mut buffer) = (Instant::now(), Vec::new(), Vec::new());
        while began.elapsed() < span {
            let sent = Instant::now();
            publisher.write_all(requests.as_bytes())?;
            for subscriber in &mut all {
                expect(subscriber, &messages, &mut buffer)?;
                latencies.push(sent.elapsed());
            }
            expect(&mut publisher, &replies, &mut buffer)?;
        }
        io::Result::Ok(latencies)
    };
    let mut latencies = std::thread::scope(|scope| {
        let start = |at| scope.spawn(move || of_topic(format!("{}.{at}", std::process::id())));
        let threads: Vec<_> = (0..topics).map(start).collect();
        threads
            .into_iter()
            .map(|it| it.join().expect("none panics"))
            .collect::<io::Result<Vec<_>>>()
    })?
    .concat();
    latencies.sort_unstable();
    let (count, p99) = (latencies.len() * pipeline, latencies[latencies.len() * 99 / 100]);
    println!("{count} {} {}", count / seconds, p99.as_secs_f64() * 1e3);
    Ok(())
}

fn connect(port: usize) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(format!("127.0.0.1:{port}"))?;
    stream.set_read_timeout(Some(Duration::from_secs(10)))?;
    stream.set_nodelay(true).map(|()| stream)
}

fn array(words: &[&str]) -> String {
    let bulks: String = words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len())).collect();
    format!("*{}\r\n{bulks}", words.len())
}

fn expect(stream: &mut TcpStream, text: &str, buffer: &mut Vec<u8>) -> io::Result<()> {
    buffer.resize(text.len(), 0);
    stream.read_exact(buffer)?;
    if buffer == text.as_bytes() {
        Ok(())
    } else {
        Err(io::Error::other(format!("got {:.99}", buffer.escape_ascii().to_string())))
    }
}
