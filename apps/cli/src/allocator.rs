//! The memory allocator, and the return of freed memory to the operating system.
//!
//! mimalloc returns memory only while threads allocate. So a node that has collected its tombstones
//! and is idle would keep all of it.

use std::alloc::{GlobalAlloc, Layout};
use std::ffi::c_long;
use std::time::Duration;

use mimalloc::MiMalloc;
use peer_ring_kv::Kv;
use peer_ring_server::AppHandle;

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

const RETURN_EVERY: Duration = Duration::from_secs(3);

/// `mi_option_purge_delay`, which the bindings do not name: how many milliseconds freed memory stays with the process.
const PURGE_DELAY: libmimalloc_sys::mi_option_t = 15;
/// With mimalloc's own second, the buffers of a mass delete would add half to a node's memory.
const PURGE_DELAY_MS: c_long = 50;

/// Sets the allocator's defaults. The process must not have a second thread yet.
pub fn configure() {
    // SAFETY: the function takes no pointer, and no other thread reads the options.
    #[allow(unsafe_code, reason = "mimalloc has no safe way to do this")]
    unsafe {
        libmimalloc_sys::mi_option_set_default(PURGE_DELAY, PURGE_DELAY_MS);
    }
}

/// Lets each of the node's threads return its free memory from time to time.
pub fn return_memory(node: AppHandle<Kv>) {
    for _ in 0..node.threads() {
        node.spawn(async || {
            loop {
                tokio::time::sleep(RETURN_EVERY).await;
                // SAFETY: the function takes no pointer, and any thread may call it at any time.
                #[allow(unsafe_code, reason = "mimalloc has no safe way to do this")]
                unsafe {
                    libmimalloc_sys::mi_collect(true);
                }
            }
        });
    }
}

/// mimalloc, by its plain functions where those suffice. [`MiMalloc`] always calls the aligned ones, which take twice as long.
struct Allocator;

/// Every block of mimalloc is aligned to a word. Larger blocks promise more, but few types need it.
const PLAIN_ALIGN_MAX: usize = size_of::<usize>();

// SAFETY: each block has the size and the alignment of its layout, and mimalloc frees or resizes a block of either kind.
#[allow(unsafe_code, reason = "an allocator cannot be written without it")]
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        match layout.align() {
            ..=PLAIN_ALIGN_MAX => unsafe { libmimalloc_sys::mi_malloc(layout.size()).cast() },
            _ => unsafe { MiMalloc.alloc(layout) },
        }
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        match layout.align() {
            ..=PLAIN_ALIGN_MAX => unsafe { libmimalloc_sys::mi_zalloc(layout.size()).cast() },
            _ => unsafe { MiMalloc.alloc_zeroed(layout) },
        }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        match layout.align() {
            ..=PLAIN_ALIGN_MAX => unsafe { libmimalloc_sys::mi_realloc(block.cast(), size).cast() },
            _ => unsafe { MiMalloc.realloc(block, layout, size) },
        }
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        unsafe { MiMalloc.dealloc(block, layout) }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_block_stays_aligned_while_it_grows() {
        #[derive(Clone, Default)]
        #[repr(align(64))]
        struct Line(#[allow(dead_code, reason = "it gives the type a size")] u8);
        fn grow<T: Clone + Default>() {
            let mut items = vec![T::default()];
            for _ in 0..200 {
                items.reserve_exact(1);
                items.push(T::default());
                assert!(items.as_ptr().is_aligned());
            }
        }
        grow::<u64>();
        grow::<u128>();
        grow::<Line>();
    }

    #[test]
    fn the_option_is_the_one_whose_default_is_a_second() {
        // SAFETY: the function takes no pointer, and no test sets an option.
        #[allow(unsafe_code, reason = "mimalloc has no safe way to do this")]
        let default = unsafe { libmimalloc_sys::mi_option_get(super::PURGE_DELAY) };
        assert_eq!(default, 1_000);
    }
}
