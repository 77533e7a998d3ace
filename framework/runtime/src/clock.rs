//! A node's clocks: the only place where time comes from outside.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};

use peer_ring_core::actor::{Instant, Now, Wall};
use peer_ring_core::clocks::ClockBounds;

/// The monotonic and the wall clock of one node.
///
/// Monotonic time is tokio's, so that a test can pause it.
#[derive(Clone, Debug)]
pub struct NodeClock {
    origin: tokio::time::Instant,
    wall: WallClock,
    bounds: Option<SharedBounds>,
}

/// The bounds that a majority's clocks put on this node's wall clock, shared by all its threads.
#[derive(Clone, Debug)]
pub struct SharedBounds(Arc<[AtomicI64; 2]>);

impl Default for SharedBounds {
    fn default() -> Self {
        let ClockBounds { earliest, latest } = ClockBounds::default();
        Self(Arc::new([AtomicI64::new(earliest), AtomicI64::new(latest)]))
    }
}

impl SharedBounds {
    /// Replaces the bounds.
    pub fn set(&self, bounds: ClockBounds) {
        // A reader may see one old and one new bound. Both were right a moment ago.
        self.0[0].store(bounds.earliest, Ordering::Relaxed);
        self.0[1].store(bounds.latest, Ordering::Relaxed);
    }

    fn get(&self) -> ClockBounds {
        let [earliest, latest] = [0, 1].map(|at| self.0[at].load(Ordering::Relaxed));
        ClockBounds { earliest, latest: latest.max(earliest) }
    }
}

#[derive(Clone, Copy, Debug)]
enum WallClock {
    System,
    Set(&'static SetClock),
}

/// A settable wall clock that advances with tokio's time.
#[derive(Debug)]
pub struct SetClock {
    origin: tokio::time::Instant,
    origin_ms: AtomicU64,
}

impl NodeClock {
    /// A clock that starts now.
    #[must_use]
    pub fn start() -> Self {
        Self::over(WallClock::System)
    }

    /// A clock that starts now, with this wall clock instead of the system's.
    #[must_use]
    pub fn with_wall(wall: &'static SetClock) -> Self {
        Self::over(WallClock::Set(wall))
    }

    fn over(wall: WallClock) -> Self {
        // Zero means "never" to some counters: no reading is zero.
        let origin = tokio::time::Instant::now() - std::time::Duration::from_secs(1);
        Self { origin, wall, bounds: None }
    }

    /// Returns a copy whose wall time is clamped to `bounds`.
    #[must_use]
    pub fn within(&self, bounds: &SharedBounds) -> Self {
        Self { bounds: Some(bounds.clone()), ..self.clone() }
    }

    /// Reads both clocks.
    #[must_use]
    pub fn now(&self) -> Now {
        let tick = self.tick();
        let wall = match self.wall {
            WallClock::System => wall(),
            WallClock::Set(clock) => clock.wall(),
        };
        let now = Now { tick, wall };
        self.bounds.as_ref().map_or(now, |bounds| bounds.get().agree(now))
    }

    /// Advances a recent reading by the monotonic clock alone, which costs half as much.
    pub(crate) fn now_after(&self, recent: Now) -> Now {
        let tick = self.tick();
        let passed_ms = tick.0.saturating_sub(recent.tick.0) / 1_000_000;
        Now { tick, wall: Wall(recent.wall.0.saturating_add(passed_ms)) }
    }

    /// Reads the monotonic clock.
    #[inline]
    pub(crate) fn tick(&self) -> Instant {
        self.tick_at(tokio::time::Instant::now())
    }

    /// What the monotonic clock shows at `at`.
    #[inline]
    pub(crate) fn tick_at(&self, at: tokio::time::Instant) -> Instant {
        Instant(0) + at.duration_since(self.origin)
    }

    /// When it shows `tick`.
    pub(crate) fn instant_of(&self, tick: Instant) -> tokio::time::Instant {
        self.origin + tick.since(Instant(0))
    }
}

impl SetClock {
    /// A clock that shows `at` now.
    #[must_use]
    pub fn new(at: Wall) -> Self {
        Self { origin: tokio::time::Instant::now(), origin_ms: AtomicU64::new(at.0) }
    }

    /// Moves the clock forward, or back if `by_ms` is negative.
    pub fn jump(&self, by_ms: i64) {
        let jump = |ms: u64| Some(ms.saturating_add_signed(by_ms));
        // The closure always returns `Some`, so this cannot fail.
        let _ = self.origin_ms.try_update(Ordering::Relaxed, Ordering::Relaxed, jump);
    }

    fn wall(&self) -> Wall {
        let passed = u64::try_from(self.origin.elapsed().as_millis()).unwrap_or(u64::MAX);
        Wall(self.origin_ms.load(Ordering::Relaxed).saturating_add(passed))
    }
}

/// Reads the system's wall clock. Returns the Unix epoch if the clock is set earlier than that.
#[must_use]
pub fn wall() -> Wall {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Wall(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}
