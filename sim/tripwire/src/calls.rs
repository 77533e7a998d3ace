//! Wrappers named after C library functions. Each records the call and forwards it.
//!
//! The signatures match the C library's at register level, so all pointers are untyped. `open` and
//! related functions take their last argument only with certain flags. It is always forwarded,
//! because the C library reads it only when the flags require it.

use std::ffi::{CStr, c_char, c_int, c_uint, c_void};
use std::sync::atomic::{AtomicPtr, Ordering};

use crate::{Resource, note};

type Any = *mut c_void;

unsafe extern "C" {
    fn dlsym(handle: Any, name: *const c_char) -> Any;
}

/// The address of a C library function, looked up once.
struct Real {
    name: &'static CStr,
    found: AtomicPtr<c_void>,
}

impl Real {
    const fn new(name: &'static CStr) -> Self {
        Self { name, found: AtomicPtr::new(std::ptr::null_mut()) }
    }

    fn find(&self) -> Any {
        /// Selects the next library after the caller's that defines the symbol.
        const RTLD_NEXT: Any = std::ptr::without_provenance_mut(usize::MAX);
        let found = self.found.load(Ordering::Relaxed);
        if !found.is_null() {
            return found;
        }
        // SAFETY: the handle is valid for `dlsym`, and the name is NUL-terminated.
        let found = unsafe { dlsym(RTLD_NEXT, self.name.as_ptr()) };
        assert!(!found.is_null(), "the C library has no {:?}", self.name);
        self.found.store(found, Ordering::Relaxed);
        found
    }
}

/// Defines wrappers that record the use of a resource and forward the call.
macro_rules! watch {
    ($resource:ident: $(fn $name:ident($($argument:ident: $of:ty),*) -> $returned:ty;)*) => {$(
        /// Records the call and forwards it to the C library.
        ///
        /// # Safety
        /// Same requirements as the C library function of this name.
        #[unsafe(no_mangle)]
        #[allow(invalid_runtime_symbol_definitions, reason = "`open` names its optional argument")]
        pub unsafe extern "C" fn $name($($argument: $of),*) -> $returned {
            type Function = unsafe extern "C" fn($($of),*) -> $returned;
            static REAL: Real = Real::new(
                match CStr::from_bytes_with_nul(concat!(stringify!($name), "\0").as_bytes()) {
                    Ok(name) => name,
                    Err(_) => panic!("a name with a zero at its end"),
                }
            );
            note(Resource::$resource, stringify!($name));
            // SAFETY: this is the C library's function of that name, which has that type.
            let real = unsafe { std::mem::transmute::<Any, Function>(REAL.find()) };
            // SAFETY: the caller upholds the requirements of the C library function.
            unsafe { real($($argument),*) }
        }
    )*};
}

watch! { Clock:
    fn clock_gettime(clock: c_int, time: Any) -> c_int;
    fn gettimeofday(time: Any, zone: Any) -> c_int;
    fn time(time: Any) -> i64;
    fn nanosleep(span: Any, left: Any) -> c_int;
    fn clock_nanosleep(clock: c_int, flags: c_int, span: Any, left: Any) -> c_int;
}

watch! { Entropy:
    fn getrandom(bytes: Any, length: usize, flags: c_uint) -> isize;
    fn getentropy(bytes: Any, length: usize) -> c_int;
}

watch! { Thread:
    fn pthread_create(thread: Any, attributes: Any, start: Any, argument: Any) -> c_int;
    fn fork() -> c_int;
    fn posix_spawnp(
        process: Any, file: Any, actions: Any, attributes: Any, arguments: Any, environment: Any
    ) -> c_int;
}

watch! { Socket:
    fn socket(domain: c_int, kind: c_int, protocol: c_int) -> c_int;
    fn getaddrinfo(host: Any, service: Any, hints: Any, found: Any) -> c_int;
}

watch! { File:
    fn open(path: Any, flags: c_int, mode: c_uint) -> c_int;
    fn open64(path: Any, flags: c_int, mode: c_uint) -> c_int;
    fn openat(directory: c_int, path: Any, flags: c_int, mode: c_uint) -> c_int;
    fn openat64(directory: c_int, path: Any, flags: c_int, mode: c_uint) -> c_int;
}

watch! { Environment:
    fn getenv(name: Any) -> Any;
}
