//! The memory allocator, and the return of freed memory to the operating system.
//!
//! mimalloc returns memory only while threads allocate. So a node that has collected its tombstones
//! and is idle would keep all of it.

use std::ffi::c_long;
use std::time::Duration;

use mimalloc::MiMalloc;
use peer_ring_kv::Kv;
use peer_ring_server::AppHandle;

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

const RETURN_EVERY: Duration = Duration::from_secs(3);

/// How long freed memory stays with the process. With mimalloc's own second, the buffers of a mass delete would add
/// half to a node's memory.
const PURGE_DELAY_MS: c_long = 50;

/// Sets the allocator's defaults. The process must not have a second thread yet.
pub fn configure() {
    // SAFETY: the function takes no pointer, and no other thread reads the options.
    #[allow(unsafe_code, reason = "mimalloc has no safe way to do this")]
    unsafe {
        libmimalloc_sys::mi_option_set_default(
            libmimalloc_sys::mi_option_purge_delay,
            PURGE_DELAY_MS,
        );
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
