//! The C interface of RFC 2744, and the loading of the library that implements it.

use std::ffi::{c_char, c_int, c_void};
use std::sync::LazyLock;

use libloading::Library;

/// MIT Kerberos. Heimdal has no `client_keytab`.
pub(crate) const FILE: &str = "libgssapi_krb5.so.2";

/// An opaque name, credential or context.
pub(crate) type Handle = *mut c_void;

/// `gss_buffer_desc`.
#[repr(C)]
pub(crate) struct Buffer {
    pub(crate) length: usize,
    pub(crate) value: *const u8,
}

/// `gss_OID_desc`.
#[repr(C)]
pub(crate) struct Oid {
    pub(crate) length: u32,
    pub(crate) elements: *const u8,
}

/// `gss_OID_set_desc`.
#[repr(C)]
pub(crate) struct OidSet {
    pub(crate) count: usize,
    pub(crate) elements: *const Oid,
}

/// `gss_key_value_set_desc`; each element is a key and a value.
#[repr(C)]
pub(crate) struct Store {
    pub(crate) count: u32,
    pub(crate) elements: *const [*const c_char; 2],
}

/// An optional argument that we always leave null.
type Unused = *mut c_void;

/// Declares the functions. Each takes the address of the minor status first, and returns the major status.
macro_rules! functions {
    ($($name:ident($($argument:ty),*);)*) => {
        pub(crate) struct Functions {
            $(pub(crate) $name: unsafe extern "C" fn(*mut u32, $($argument),*) -> u32,)*
            pub(crate) krb5_init_context: unsafe extern "C" fn(*mut Handle) -> i32,
            pub(crate) krb5_cc_resolve: unsafe extern "C" fn(Handle, *const c_char, *mut Handle) -> i32,
            pub(crate) krb5_cc_destroy: unsafe extern "C" fn(Handle, Handle) -> i32,
            pub(crate) krb5_free_context: unsafe extern "C" fn(Handle),
            _library: Library,
        }

        fn load() -> Result<Functions, libloading::Error> {
            // SAFETY: the library's initializers have no preconditions, each type below is that of the C header, and
            // the library stays loaded as long as the pointers into it.
            unsafe {
                let library = Library::new(FILE)?;
                Ok(Functions {
                    $($name: *library.get(stringify!($name))?,)*
                    // These are in libkrb5, which it links.
                    krb5_init_context: *library.get("krb5_init_context")?,
                    krb5_cc_resolve: *library.get("krb5_cc_resolve")?,
                    krb5_cc_destroy: *library.get("krb5_cc_destroy")?,
                    krb5_free_context: *library.get("krb5_free_context")?,
                    _library: library,
                })
            }
        }
    };
}

functions! {
    gss_import_name(*const Buffer, *const Oid, *mut Handle);
    gss_display_name(Handle, *mut Buffer, Unused);
    gss_acquire_cred_from(Handle, u32, *const OidSet, c_int, *const Store, *mut Handle, Unused, Unused);
    gss_inquire_cred(Handle, *mut Handle, Unused, Unused, Unused);
    gss_init_sec_context(
        Handle, *mut Handle, Handle, *const Oid, u32, u32, Unused, *const Buffer, Unused, *mut Buffer, *mut u32, Unused
    );
    gss_wrap(Handle, c_int, u32, *const Buffer, Unused, *mut Buffer);
    gss_unwrap(Handle, *const Buffer, *mut Buffer, Unused, Unused);
    gss_display_status(u32, c_int, *const Oid, *mut u32, *mut Buffer);
    gss_release_buffer(*mut Buffer);
    gss_release_name(*mut Handle);
    gss_release_cred(*mut Handle);
    gss_delete_sec_context(*mut Handle, Unused);
}

/// Returns the functions, and loads the library on the first call; `None` if it is not installed.
pub(crate) fn functions() -> Option<&'static Functions> {
    static FUNCTIONS: LazyLock<Option<Functions>> = LazyLock::new(|| load().ok());
    FUNCTIONS.as_ref()
}
