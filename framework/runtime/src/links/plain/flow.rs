//! Flow control and liveness of a plain connection: all that its tasks share.

use std::sync::Mutex;
use std::task::Waker;

use crate::links::carrier::STREAM_WINDOW_BYTES;
use crate::lock::lock;

/// No further frame is sent while this many bytes await their credit.
pub(super) const WINDOW_BYTES: usize = STREAM_WINDOW_BYTES as usize;
/// A credit is due after this many bytes. It must not be above any release's window.
const CREDIT_BYTES: usize = 256 * 1024;

#[derive(Default)]
pub(super) struct Flow(Mutex<State>);

#[derive(Default)]
struct State {
    /// The bytes of frames that were sent, and not yet credited.
    in_flight_bytes: usize,
    is_window_lifted: bool,
    /// The bytes of frames that were read, and not yet credited.
    owed_bytes: usize,
    is_credit_due: bool,
    /// Whether anything was sent since the last tick.
    has_sent: bool,
    /// Whether the reader waits for the socket. Otherwise it cannot know whether the peer is silent.
    is_listening: bool,
    silent_ticks: u32,
    is_given_up: bool,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

/// What the writer may send now.
pub(super) struct Allowance {
    /// A credit that is due.
    pub credit_bytes: Option<usize>,
    /// The room in the window. The last frame may exceed it.
    pub room_bytes: usize,
}

impl Flow {
    /// Notes that the writer has taken `bytes` of frames, or just a credit.
    pub fn note_sent(&self, bytes: usize) {
        let mut state = lock(&self.0);
        state.in_flight_bytes = state.in_flight_bytes.saturating_add(bytes);
        state.has_sent = true;
    }

    /// Takes what may be sent. `writer` is woken when a credit falls due, or a full window opens.
    pub fn allowance(&self, writer: &Waker) -> Allowance {
        let mut state = lock(&self.0);
        register(&mut state.writer, writer);
        let is_due = std::mem::take(&mut state.is_credit_due);
        let in_flight_bytes = if state.is_window_lifted { 0 } else { state.in_flight_bytes };
        Allowance {
            credit_bytes: is_due.then(|| std::mem::take(&mut state.owed_bytes)),
            room_bytes: WINDOW_BYTES.saturating_sub(in_flight_bytes),
        }
    }

    /// Takes a credit from the peer.
    pub fn credit(&self, bytes: usize) {
        let mut state = lock(&self.0);
        state.in_flight_bytes = state.in_flight_bytes.saturating_sub(bytes);
        wake(&state.writer);
    }

    /// Lets the writer go on without credits, since nobody reads them any more.
    pub fn lift_window(&self) {
        let mut state = lock(&self.0);
        state.is_window_lifted = true;
        wake(&state.writer);
    }

    /// Notes that the reader hands on a frame of `bytes`.
    pub fn note_read(&self, bytes: usize) {
        let mut state = lock(&self.0);
        (state.is_listening, state.silent_ticks) = (false, 0);
        state.owed_bytes = state.owed_bytes.saturating_add(bytes);
        if state.owed_bytes >= CREDIT_BYTES {
            state.is_credit_due = true;
            wake(&state.writer);
        }
    }

    /// Notes that `reader` waits for the socket, and whether it got any bytes just now. Returns `false` once the
    /// connection is given up.
    pub fn listen(&self, reader: &Waker, has_heard: bool) -> bool {
        let mut state = lock(&self.0);
        register(&mut state.reader, reader);
        state.is_listening = true;
        if has_heard {
            state.silent_ticks = 0;
        }
        !state.is_given_up
    }

    /// Orders a heartbeat if nothing was sent since the last tick. Returns the ticks of the peer's silence.
    pub fn tick(&self) -> u32 {
        let mut state = lock(&self.0);
        if !std::mem::take(&mut state.has_sent) {
            state.is_credit_due = true;
            wake(&state.writer);
        }
        state.silent_ticks = state.silent_ticks.saturating_add(state.is_listening.into());
        state.silent_ticks
    }

    /// Makes the reader fail instead of waiting.
    pub fn give_up(&self) {
        let mut state = lock(&self.0);
        state.is_given_up = true;
        wake(&state.reader);
    }
}

fn register(place: &mut Option<Waker>, waker: &Waker) {
    if !place.as_ref().is_some_and(|known| known.will_wake(waker)) {
        *place = Some(waker.clone());
    }
}

fn wake(waker: &Option<Waker>) {
    waker.iter().for_each(Waker::wake_by_ref);
}
