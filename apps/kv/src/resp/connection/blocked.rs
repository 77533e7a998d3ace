//! A connection while it serves a request that takes [attempts](Attempts).

use std::pin::Pin;
use std::time::Instant;

use peer_ring::Failure;

use super::{CloseReason, ConnectionEvent, ConnectionPhase, RespConnection, socket_event};
use crate::redis::Value;
use crate::resp::attempts::Attempts;
use crate::waiters::{Waiter, Waiters, may_pass};

/// Why a wait has ended.
enum Woken {
    ForAttempt,
    TimedOut,
    Stopping,
}

impl RespConnection {
    /// Serves the request, and writes its reply. Returns whether `stopping` has ended meanwhile.
    ///
    /// The socket is read during the wait, so that nothing is popped for a client that has left.
    pub(super) async fn block(
        &mut self,
        mut attempts: Attempts,
        mut stopping: Pin<&mut impl Future<Output = ()>>,
    ) -> Result<bool, CloseReason> {
        let handle = self.session.node().handle.clone();
        let waiter = attempts.timeout.map(|_| attempts.waiter(&Waiters::of(&handle)));
        let timeout = attempts.timeout.filter(|timeout| !timeout.is_zero());
        let deadline = timeout.and_then(|timeout| Instant::now().checked_add(timeout));
        loop {
            let began = Instant::now();
            let mut result = attempts.round(&handle, waiter.as_ref()).await;
            let (took, mut is_stopping) = (began.elapsed(), false);
            let goes_on = result
                .as_ref()
                .map_or_else(|it| may_pass(it) && !it.may_have_happened(), Option::is_none);
            if let Some(waiter) = waiter.as_ref().filter(|_| goes_on) {
                match self.wait(waiter, deadline, stopping.as_mut()).await? {
                    Woken::ForAttempt if self.session.may_go_on() => continue,
                    Woken::ForAttempt => {
                        return Err(CloseReason::Dropped("its user is gone or has lost a right"));
                    }
                    Woken::TimedOut => {}
                    Woken::Stopping => {
                        (result, is_stopping) =
                            (Err(Failure::Stopping { may_have_happened: false }), true)
                    }
                }
            }
            self.session.end_attempts(
                attempts.name,
                &result.map(|it| it.unwrap_or(Value::NullArray)),
                took,
            );
            self.heard_at = self.session.now();
            return Ok(is_stopping);
        }
    }

    async fn wait(
        &mut self,
        waiter: &Waiter,
        deadline: Option<Instant>,
        mut stopping: Pin<&mut impl Future<Output = ()>>,
    ) -> Result<Woken, CloseReason> {
        let handle = self.session.node().handle.clone();
        while self.phase == ConnectionPhase::Open {
            let has_output = self.has_output();
            self.input.reserve(self.read_bytes);
            let ends = tokio::time::sleep_until(deadline.unwrap_or_else(Instant::now).into());
            let event = tokio::select! {
                biased;
                event = socket_event(&mut self.stream, Some(&mut self.input), has_output) => event?,
                () = &mut stopping => return Ok(Woken::Stopping),
                () = ends, if deadline.is_some() => break,
                () = waiter.woken(&handle) => return Ok(Woken::ForAttempt),
            };
            match event {
                ConnectionEvent::Read(0) => return Err(CloseReason::Gone),
                ConnectionEvent::Read(bytes) => self.read(bytes),
                _ => self.send()?,
            }
            if self.share.resize(self.held_bytes()).is_err() {
                return Err(CloseReason::Dropped("it sends too much while it is blocked"));
            }
        }
        Ok(Woken::TimedOut)
    }
}
