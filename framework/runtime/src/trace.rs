//! Traces: the way of one command through the cluster, with every request between nodes.
//!
//! No message carries a trace. A shard's tap watches what goes in and out of the shard. Before
//! a traced request leaves, a [cast](crate::Casts) on the same link tells the receiver to watch it too. Each
//! node casts its events to the node where the command began, and that node builds the [`Trace`]. So a trace
//! changes no decision of an actor, and a node of an earlier release only leaves its part out.
//!
//! A command is traced if it runs within [`Handle::traced`] or [`Handle::as_part_of`], or if it is
//! [sampled](crate::Config::trace_every). A trace has no keys and no values.
//!
//! [`Handle::traced`]: crate::Handle::traced
//! [`Handle::as_part_of`]: crate::Handle::as_part_of

mod build;
mod collect;
mod event;
mod handle;
#[cfg(feature = "otlp")]
pub mod otlp;
mod report;
mod serve;
mod slow;
mod tap;

use std::cell::RefCell;
use std::time::Duration;

use futures::channel::oneshot;

pub(crate) use collect::Collector;
pub(crate) use event::SERVICE;
pub use report::{Note, Slowest, Span, SpanKind, Trace};
pub use slow::SlowRequest;
pub(crate) use slow::{SlowLog, Subject};
pub(crate) use tap::Tap;

/// How long a trace waits for late answers after its command has ended.
pub const LINGER: Duration = Duration::from_secs(1);

/// The span of another program that a trace continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Parent {
    trace: u128,
    span: u64,
}

/// The order to trace one command.
#[derive(Default)]
pub(crate) struct Wanted {
    parent: Option<Parent>,
    done: Option<oneshot::Sender<Trace>>,
}

/// Why the commands of a task are traced.
enum Scope {
    Awaited(RefCell<Vec<oneshot::Receiver<Trace>>>),
    PartOf(Parent),
}

tokio::task_local! {
    static SCOPE: Scope;
}

impl Parent {
    /// Reads the header `traceparent` of W3C Trace Context. `None` if it is invalid, or not sampled.
    #[must_use]
    pub fn of_header(text: &str) -> Option<Self> {
        let mut parts = text.split('-');
        let mut hex = |digits: usize| {
            let is_hex =
                |it: &&str| it.len() == digits && it.bytes().all(|it| it.is_ascii_hexdigit());
            u128::from_str_radix(parts.next().filter(is_hex)?, 16).ok()
        };
        let (version, trace, span, flags) = (hex(2)?, hex(32)?, hex(16)?, hex(2)?);
        let is_wanted = version != 0xff && trace != 0 && span != 0 && flags & 1 == 1;
        is_wanted.then_some(Self { trace, span: u64::try_from(span).ok()? })
    }
}

impl Wanted {
    /// The order for a command that this task begins now, if it is to be traced.
    pub fn by_this_task() -> Option<Box<Self>> {
        let wanted = SCOPE.try_with(|scope| match scope {
            Scope::PartOf(parent) => Self { parent: Some(*parent), done: None },
            Scope::Awaited(all) => {
                let (done, trace) = oneshot::channel();
                all.borrow_mut().push(trace);
                Self { parent: None, done: Some(done) }
            }
        });
        wanted.ok().map(Box::new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_valid_and_sampled_parent_is_continued() {
        let header = |trace: &str, flags| format!("00-{trace:0>32}-00000000000000b7-{flags}");
        assert_eq!(
            Parent::of_header(&header("a1", "01")),
            Some(Parent { trace: 0xa1, span: 0xb7 })
        );
        for text in [header("a1", "00"), header("0", "01"), header("x", "01"), "00-a1-b7-01".into()]
        {
            assert_eq!(Parent::of_header(&text), None, "{text}");
        }
    }
}
