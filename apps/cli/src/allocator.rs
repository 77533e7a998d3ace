//! The memory allocator, and the return of freed memory to the operating system.
//!
//! mimalloc returns memory only while threads allocate. So a node that has collected its tombstones
//! and is idle would keep all of it.

use std::time::Duration;

use peer_ring::Handle;
use peer_ring_kv::Kv;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const RETURN_EVERY: Duration = Duration::from_secs(3);

/// Lets each of the node's `threads` return its free memory from time to time.
pub fn return_memory(node: &Handle<Kv>, threads: u8) {
    for _ in 0..threads {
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
