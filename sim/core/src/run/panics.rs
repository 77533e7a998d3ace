//! Panics of simulated nodes: each is caught, located, and printed once.
//!
//! By default a panic is printed even if it is caught. That is noise in a run that only shrinks a
//! schedule or is one of thousands, since its violation is reported separately. Such runs print
//! nothing. Any other run prints the first panic at each location. Panics outside of runs are
//! printed as usual.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, PanicHookInfo, catch_unwind, set_hook, take_hook};
use std::sync::Once;

use peer_ring_core::panic::text_of;

thread_local! {
    static IS_QUIET: Cell<bool> = const { Cell::new(false) };
    /// The panic locations of the current run; `None` outside a run.
    static PLACES: RefCell<Option<PanicLocations>> = const { RefCell::new(None) };
}

/// Panic locations.
#[derive(Default)]
struct PanicLocations {
    all: BTreeSet<String>,
    last: Option<String>,
}

/// A panic that ended a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Panic {
    /// The panic message.
    pub(crate) message: String,
    /// The file, line and column; `None` when the program has replaced the panic hook.
    pub(crate) place: Option<String>,
}

/// Executes a run, or returns the panic that ended it.
pub(crate) fn catch<T>(run: impl FnOnce() -> T) -> Result<T, Panic> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = take_hook();
        set_hook(Box::new(move |panic| {
            if is_to_be_printed(panic) {
                print(panic);
            }
        }));
    });
    PLACES.set(Some(PanicLocations::default()));
    let result = catch_unwind(AssertUnwindSafe(run));
    let places = PLACES.take().unwrap_or_default();
    result.map_err(|panic| Panic { message: text_of(panic.as_ref()), place: places.last })
}

/// Executes runs without printing their panics.
pub(crate) fn quietly<T>(runs: impl FnOnce() -> T) -> T {
    struct Restore(bool);
    impl Drop for Restore {
        fn drop(&mut self) {
            IS_QUIET.set(self.0);
        }
    }
    let _restore = Restore(IS_QUIET.replace(true));
    runs()
}

/// Records a panic on this thread. Returns whether it is the first at its location, or outside a
/// run.
fn is_to_be_printed(panic: &PanicHookInfo<'_>) -> bool {
    PLACES.with_borrow_mut(|places| {
        let Some(places) = places else {
            return true;
        };
        let place = panic.location().map(ToString::to_string);
        places.last.clone_from(&place);
        places.all.insert(place.unwrap_or_default()) && !IS_QUIET.get()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_is_told_with_its_place() {
        let panic = quietly(|| catch(|| panic!("{} drawers jam", 2))).unwrap_err();
        assert_eq!(panic.message, "2 drawers jam");
        let place = panic.place.unwrap();
        assert!(place.contains("panics.rs:"), "{place}");
    }

    #[test]
    fn what_does_not_panic_is_handed_on() {
        assert_eq!(catch(|| 7), Ok(7));
    }
}
