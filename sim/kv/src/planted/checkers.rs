//! The checkers that may be the first to report a kind of bug.

/// The checkers that detect a missing write.
pub(super) const LOST: &[&str] = &[
    "durable",
    "hinted",
    "kept",
    "lost write",
    "linearizable",
    "session",
    "resurrection",
    "convergence",
    "counted",
    "dropped",
    "registers",
    "appended",
    "replaced",
    "sibling kept",
    "sibling replaced",
];
/// The checkers that detect a change that is lost, or that happens twice or out of order.
pub(super) const CHANGE: &[&str] = &[
    "alike",
    "appended",
    "collected",
    "convergence",
    "counted",
    "dropped",
    "durable",
    "kept",
    "linearizable",
    "lost write",
    "registers",
    "recovering",
    "replaced",
    "resurrection",
    "session",
];
/// The checkers that detect a wrong step in a change of partitions or of a namespace.
pub(super) const RESHAPED: &[&str] = &[
    "appended",
    "collected",
    "convergence",
    "counted",
    "dropped",
    "durable",
    "hinted",
    "kept",
    "linearizable",
    "liveness",
    "lost write",
    "registers",
    "replaced",
    "resurrection",
    "session",
    "proposals",
    "shape",
];
/// The checkers of causal sessions.
pub(super) const CAUSAL: &[&str] =
    &["read your writes", "monotonic reads", "monotonic writes", "writes follow reads", "durable"];
/// The checkers of siblings.
pub(super) const SIBLINGS: &[&str] =
    &["sibling kept", "sibling replaced", "few siblings", "retired"];
/// The checkers that detect a lost hint.
pub(super) const HINT_LOST: &[&str] = &["dropped", "hinted"];
/// The checkers that detect a misplaced or unreadable write: either it is missing from its owners,
/// or the cluster never settles.
pub(super) const LEFT_BEHIND: &[&str] = &[
    "durable",
    "kept",
    "lost write",
    "linearizable",
    "session",
    "resurrection",
    "convergence",
    "counted",
    "dropped",
    "strays",
    "shape",
    "liveness",
];
/// The checkers that detect a read that returns too little or too much.
pub(super) const READ: &[&str] = &[
    "durable",
    "lost write",
    "linearizable",
    "session",
    "resurrection",
    "convergence",
    "expired",
    "counted",
];
/// The checkers that detect a cluster that does not recover.
pub(super) const STUCK: &[&str] = &["liveness", "prompt"];

/// The checkers that detect a corrupted frame.
pub(super) const DAMAGED: &[&str] = &[
    "panic",
    "durable",
    "lost write",
    "linearizable",
    "session",
    "resurrection",
    "convergence",
    "expired",
    "counted",
    "prompt",
    "liveness",
];

/// The checkers that detect a cluster that decided, or could have decided, two rings.
pub(super) const SPLIT: &[&str] = &["votes", "ring", "liveness"];
/// The checkers that detect leaked state.
pub(super) const KEPT: &[&str] = &["resources"];
