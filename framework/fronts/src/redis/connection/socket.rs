//! How a connection reads and writes its socket, and when it gives up on its client.

use std::io;
use std::pin::pin;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use bytes::{Buf, BytesMut};
use futures::FutureExt as _;
use peer_ring::security::Stream;
use tokio::io::{AsyncReadExt, Interest};

use super::{CloseReason, Connection, ConnectionPhase, Session};
use crate::redis::state::SessionState;

/// The initial and maximum read sizes. The size doubles whenever a read fills the buffer.
pub(super) const READ_BYTES_MIN: usize = 4 * 1024;
const READ_BYTES_MAX: usize = 256 * 1024;
/// An empty output buffer that is larger is freed.
const OUTPUT_BYTES_KEPT: usize = 256 * 1024;

pub(super) enum SocketEvent {
    /// So many bytes were read. Zero is the end of the input.
    Read(usize),
    Writable,
}

impl<S: Session> Connection<S> {
    /// Whether the client disconnected while the node was suspended. If so, none of its requests
    /// start.
    pub(super) fn has_given_up(&self) -> bool {
        // No need to wait: the disconnect is already visible when the client's bytes are read.
        let is_closed = || self.stream.tcp().ready(Interest::READABLE).now_or_never()?.ok();
        self.front.suspensions.has_just_woken(self.session.state().now)
            && is_closed().is_some_and(|it| it.is_read_closed())
    }

    /// Records a read of `bytes` bytes. Zero means end of input.
    pub(super) fn read(&mut self, bytes: usize) {
        if bytes == 0 {
            self.phase = ConnectionPhase::Heard;
            return;
        }
        self.heard_at = self.session.state().now;
        self.bytes_in += bytes;
        if bytes >= self.read_bytes {
            self.read_bytes = (self.read_bytes * 2).min(READ_BYTES_MAX);
        } else if bytes < self.read_bytes / 4 {
            self.read_bytes = (self.read_bytes / 2).max(READ_BYTES_MIN);
        }
    }

    /// Sends as much as the socket takes.
    pub(super) fn send(&mut self) -> Result<(), CloseReason> {
        if !self.has_output() && self.stalled_since.is_none() {
            return Ok(());
        }
        let SessionState { output, now, .. } = self.session.state_mut();
        let sent = self.stream.send_now(output)?;
        output.advance(sent);
        self.bytes_out += sent;
        if !output.is_empty() || self.stream.has_unsent() {
            self.output_peak_bytes = self.output_peak_bytes.max(sent + output.len());
            let has_moved = sent > 0 || self.stalled_since.is_none();
            if has_moved {
                self.stalled_since = Some(*now);
            }
            return Ok(());
        }
        self.stalled_since = None;
        output.clear();
        // What was sent is no longer part of the capacity, but still of the allocation.
        if output.capacity() + std::mem::take(&mut self.output_peak_bytes).max(sent)
            > OUTPUT_BYTES_KEPT
        {
            *output = BytesMut::new();
        }
        Ok(())
    }

    /// Whether the last reply has been sent.
    pub(super) fn is_over(&self) -> bool {
        self.phase != ConnectionPhase::Open && self.session.is_idle() && !self.has_output()
    }

    pub(super) fn has_output(&self) -> bool {
        !self.session.state().output.is_empty() || self.stream.has_unsent()
    }

    /// Whether there is room for more input. If so, reserves buffer space.
    pub(super) fn wants_input(&mut self) -> bool {
        let wants_input = self.phase == ConnectionPhase::Open
            && self.waiting.is_none()
            && self.session.has_room();
        if !wants_input {
            return false;
        }
        // Free a buffer that grew for a large request. What was parsed is no longer part of its capacity.
        self.input_peak_bytes = self.input_peak_bytes.max(self.input.capacity());
        if self.input.is_empty() && std::mem::take(&mut self.input_peak_bytes) > READ_BYTES_MAX {
            self.input = BytesMut::new();
        }
        self.input.reserve(self.read_bytes);
        true
    }

    pub(super) fn is_watched(&self) -> bool {
        self.stalled_since.is_some()
            || self.ends_at.is_some()
            || self.front.settings.idle_timeout().is_some()
    }

    pub(super) fn watch_pause(&self) -> Duration {
        let stall = self.front.limits.stall_timeout();
        let shortest = self.front.settings.idle_timeout().map_or(stall, |idle| idle.min(stall));
        (shortest / 4).clamp(Duration::from_millis(10), Duration::from_secs(10))
    }

    /// Checks the stall and idle timeouts.
    pub(super) fn check_timeouts(&mut self) -> Result<(), CloseReason> {
        let now = self.session.state().now;
        let is_past = |since: Instant, timeout| now.saturating_duration_since(since) >= timeout;
        if self.ends_at.is_some_and(|end| now >= end) {
            return Err(CloseReason::Dropped("its replies were pending at the close deadline"));
        }
        let stall_timeout = self.front.limits.stall_timeout();
        if self.stalled_since.is_some_and(|since| is_past(since, stall_timeout)) {
            return Err(CloseReason::Dropped("it does not read its replies"));
        }
        let idle_timeout = self
            .front
            .settings
            .idle_timeout()
            .filter(|_| self.session.is_idle() && !self.session.state().pushes.is_subscribed);
        if idle_timeout.is_some_and(|timeout| is_past(self.heard_at, timeout)) {
            return Err(CloseReason::Dropped("it exceeded the idle timeout"));
        }
        Ok(())
    }
}

/// Waits until bytes are read into `input`, if that is given, or the socket has room for output.
#[inline]
pub(super) fn poll_socket(
    stream: &mut Stream,
    input: Option<&mut BytesMut>,
    has_output: bool,
    context: &mut Context<'_>,
) -> Poll<io::Result<SocketEvent>> {
    if let Some(input) = input
        && let Poll::Ready(read) = pin!(stream.read_buf(input)).poll(context)
    {
        return Poll::Ready(read.map(SocketEvent::Read));
    }
    match has_output {
        true => stream.tcp().poll_write_ready(context).map_ok(|()| SocketEvent::Writable),
        false => Poll::Pending,
    }
}
