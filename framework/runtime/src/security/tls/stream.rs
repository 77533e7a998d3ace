//! A connection with or without TLS.

use std::io::{self, ErrorKind, IoSlice, Read, Write};
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::rustls::ConnectionCommon;
use tokio_rustls::{client, server};
use tonic::transport::server::{Connected, TcpConnectInfo};

/// The name of plain links in a handshake (ALPN).
pub(super) const PLAIN_LINK: &[u8] = b"peer-ring/1";

/// A TCP connection, with or without TLS.
///
/// Besides the async traits it has the methods of [`TcpStream`] that never wait. With those, wait
/// for the readiness of [`Stream::tcp`].
#[derive(Debug)]
pub struct Stream(pub(super) Transport);

#[derive(Debug)]
pub(super) enum Transport {
    Plain(TcpStream),
    Accepted(Box<server::TlsStream<TcpStream>>),
    Connected(Box<client::TlsStream<TcpStream>>),
}

/// Evaluates the first arm for a plain connection, and the second for either side of TLS.
macro_rules! by_transport {
    ($transport:expr, $tcp:ident => $plain:expr, $tls:ident => $secured:expr) => {
        match $transport {
            Transport::Plain($tcp) => $plain,
            Transport::Accepted($tls) => $secured,
            Transport::Connected($tls) => $secured,
        }
    };
    ($transport:expr, $any:ident => $either:expr) => {
        by_transport!($transport, $any => $either, $any => $either)
    };
}

impl Stream {
    /// The socket.
    #[inline]
    #[must_use]
    pub fn tcp(&self) -> &TcpStream {
        by_transport!(&self.0, tcp => tcp, tls => tls.get_ref().0)
    }

    pub(crate) fn is_tls(&self) -> bool {
        by_transport!(&self.0, _tcp => false, _tls => true)
    }

    /// Whether its TLS handshake has agreed on a plain link.
    pub(crate) fn is_for_plain_link(&self) -> bool {
        by_transport!(&self.0, _tcp => false, tls => tls.get_ref().1.alpn_protocol() == Some(PLAIN_LINK))
    }

    /// Like [`TcpStream::try_read`].
    ///
    /// # Errors
    /// [`ErrorKind::WouldBlock`] if nothing has arrived.
    #[inline]
    pub fn try_read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        by_transport!(&mut self.0, tcp => tcp.try_read(buffer), tls => {
            let (tcp, session) = tls.get_mut();
            decrypt(tcp, session, buffer)
        })
    }

    /// Sends as much as the socket takes now, and returns how many of `bytes` were taken. Call it
    /// again, with no bytes if need be, while [`Stream::has_unsent`].
    ///
    /// # Errors
    /// The connection is broken.
    #[inline]
    pub fn send_now(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut sent = 0;
        while sent < bytes.len() || self.has_unsent() {
            let step = by_transport!(&mut self.0, tcp => tcp.try_write(&bytes[sent..]), tls => {
                let (tcp, session) = tls.get_mut();
                match session.wants_write() {
                    true => session.write_tls(&mut Unwaiting(tcp)).map(|_| 0),
                    false => session.writer().write(&bytes[sent..]),
                }
            });
            match step {
                Ok(taken) => sent += taken,
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                Err(error) => return Err(error),
            }
        }
        Ok(sent)
    }

    /// Whether encrypted bytes wait for room in the socket.
    #[inline]
    #[must_use]
    pub fn has_unsent(&self) -> bool {
        by_transport!(&self.0, _tcp => false, tls => tls.get_ref().1.wants_write())
    }
}

/// Reads from the socket only when nothing decrypted is left. So the socket stays ready until then.
fn decrypt<Side>(
    tcp: &TcpStream,
    session: &mut ConnectionCommon<Side>,
    buffer: &mut [u8],
) -> io::Result<usize> {
    loop {
        match session.reader().read(buffer) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            outcome => return outcome,
        }
        session.read_tls(&mut Unwaiting(tcp))?;
        session.process_new_packets().map_err(io::Error::other)?;
    }
}

/// A socket as rustls uses it.
struct Unwaiting<'a>(&'a TcpStream);

impl Read for Unwaiting<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.try_read(buffer)
    }
}

impl Write for Unwaiting<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        self.0.try_write_vectored(slices)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl From<TcpStream> for Stream {
    fn from(tcp: TcpStream) -> Self {
        Self(Transport::Plain(tcp))
    }
}

impl AsyncRead for Stream {
    #[inline]
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        by_transport!(&mut self.0, it => Pin::new(it).poll_read(context, buffer))
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        by_transport!(&mut self.0, it => Pin::new(it).poll_write(context, bytes))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        by_transport!(&mut self.0, it => Pin::new(it).poll_write_vectored(context, slices))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        by_transport!(&mut self.0, it => Pin::new(it).poll_flush(context))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        by_transport!(&mut self.0, it => Pin::new(it).poll_shutdown(context))
    }
}

impl Connected for Stream {
    type ConnectInfo = TcpConnectInfo;

    fn connect_info(&self) -> TcpConnectInfo {
        self.tcp().connect_info()
    }
}
