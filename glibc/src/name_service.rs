//! How host names and users are looked up.
//!
//! A statically linked glibc still follows the host's /etc/nsswitch.conf. For a source other than `files` and `dns`,
//! such as `myhostname`, `resolve` or `systemd`, it loads the host's module, and with it the host's libc.so.6. If that
//! is another version of glibc, the process crashes (docs/adr/001).

/// Makes a static binary ignore /etc/nsswitch.conf: host names come from /etc/hosts and then DNS, users and groups from
/// /etc/passwd and /etc/group. A dynamically linked binary can use the host's modules, and keeps them.
///
/// Call it before the first lookup, and before there is a second thread.
pub fn use_built_in_sources() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    if cfg!(target_feature = "crt-static") {
        glibc::use_built_in_sources();
    }
}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[allow(unsafe_code)]
mod glibc {
    use std::ffi::{CStr, c_char, c_int};

    /// Since glibc 2.34, `files` and `dns` are part of the library itself.
    const SOURCES: [(&CStr, &CStr); 5] = [
        (c"hosts", c"files dns"),
        (c"services", c"files"),
        // Looked up for the home directory when HOME is not set, as in a systemd unit.
        (c"passwd", c"files"),
        (c"group", c"files"),
        (c"initgroups", c"files"),
    ];

    unsafe extern "C" {
        /// Declared in <nss.h>; `getent --service` uses it.
        fn __nss_configure_lookup(database: *const c_char, sources: *const c_char) -> c_int;
    }

    pub(super) fn use_built_in_sources() {
        for (database, sources) in SOURCES {
            // SAFETY: both arguments are static strings that end in NUL, and glibc only reads them. The call fails only
            // for an unknown database or without memory, and then changes nothing.
            unsafe {
                __nss_configure_lookup(database.as_ptr(), sources.as_ptr());
            }
        }
    }
}
