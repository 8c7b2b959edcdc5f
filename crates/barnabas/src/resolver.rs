//! Restricts host name resolution in a statically linked binary to `/etc/hosts` and DNS, which are built into its C
//! library. For any other source in `/etc/nsswitch.conf`, the binary would load a module built for the machine's C
//! library, and could crash.

use std::ffi::{c_char, c_int};

unsafe extern "C" {
    fn __nss_configure_lookup(database: *const c_char, sources: *const c_char) -> c_int;
}

/// Must run before the first host name is resolved.
pub fn use_built_in_sources() {
    // SAFETY: both arguments are constant C strings, as the declaration in <nss.h> requires.
    unsafe { __nss_configure_lookup(c"hosts".as_ptr(), c"files dns".as_ptr()) };
}
