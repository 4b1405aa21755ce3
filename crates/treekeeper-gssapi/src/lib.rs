//! The client side of the system's Kerberos GSSAPI library. Its API is internal.
//!
//! All of treekeeper's unsafe code is in this crate. The library is loaded on first use, so it is needed neither to
//! build treekeeper nor to run it without Kerberos. Every call may block on the KDC.
//!
//! Start with the client in this file; `library.rs` declares the C functions that it calls.

mod library;

use std::ffi::CString;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::ptr::{null, null_mut};

use library::{Buffer, FILE, Functions, Handle, Oid, OidSet, Store};

/// The service that a client authenticates to.
#[derive(Clone, Debug)]
pub enum Target {
    /// `SERVICE@HOST`, which `krb5.conf` maps to a principal.
    Service(String),
    Principal(String),
}

/// Why a call failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    #[error("the library {FILE} is not installed")]
    NoLibrary,
    /// No KDC of the realm responds; a later attempt may succeed.
    #[error("{0}")]
    Unreachable(String),
    /// The KDC does not know the target.
    #[error("{0}")]
    UnknownTarget(String),
    /// There is no usable ticket or key.
    #[error("{0}")]
    NoCredentials(String),
    #[error("{0}")]
    Other(String),
}

/// The credentials of a client, and the security context that it establishes with one server.
pub struct Client {
    gss: &'static Functions,
    credential: Handle,
    context: Handle,
}

// SAFETY: GSSAPI handles are not tied to a thread, and only the owner of the client can use them.
unsafe impl Send for Client {}

/// 1.2.840.113554.1.2.2, the Kerberos mechanism.
const KERBEROS: &[u8] = b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02";
/// 1.2.840.113554.1.2.2.1, the name type of a principal.
const PRINCIPAL: &[u8] = b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01";
/// 1.2.840.113554.1.2.1.4, the name type of a host-based service.
const SERVICE: &[u8] = b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x01\x04";
const MUTUAL: u32 = 2;
/// Mutual authentication, sequencing and integrity; no delegation.
const FLAGS: u32 = MUTUAL | 8 | 32;
const INITIATE: i32 = 1;
const CONTINUE_NEEDED: u32 = 1;

impl Client {
    /// Acquires credentials from a keytab, or else from the default ticket cache. Without a principal, the first one
    /// there is used.
    ///
    /// # Errors
    /// A missing library, or no credentials for the principal.
    pub fn new(principal: Option<&str>, keytab: Option<&Path>) -> Result<Client, Error> {
        let gss = library::functions().ok_or(Error::NoLibrary)?;
        let name = principal
            .map(|name| Name::import(gss, name, PRINCIPAL))
            .transpose()?;

        // The store names the keytab and a cache for its tickets. A null store selects the library's
        // defaults.
        let file = keytab.unwrap_or(Path::new(""));
        let cache = cache_name(principal, file)?;
        let file = text(&[b"FILE:", file.as_os_str().as_bytes()])?;
        let pairs = [
            [c"client_keytab".as_ptr(), file.as_ptr()],
            [c"ccache".as_ptr(), cache.as_ptr()],
        ];
        let store = Store {
            count: 2,
            elements: pairs.as_ptr(),
        };
        let store = keytab.map_or(null(), |_| &raw const store);

        let kerberos = oid(KERBEROS);
        let mechanisms = OidSet {
            count: 1,
            elements: &kerberos,
        };
        let name = name.as_ref().map_or(null_mut(), |name| name.handle);
        let mut client = Client {
            gss,
            credential: null_mut(),
            context: null_mut(),
        };
        let credential = &raw mut client.credential;
        // SAFETY: every pointer is null where the interface allows it, or points to a local that outlives the call.
        checked(gss, |minor| unsafe {
            (gss.gss_acquire_cred_from)(
                minor,
                name,
                0,
                &mechanisms,
                INITIATE,
                store,
                credential,
                null_mut(),
                null_mut(),
            )
        })?;
        Ok(client)
    }

    /// Returns the principal of the credentials, if the library can tell.
    pub fn principal(&self) -> Option<String> {
        let gss = self.gss;
        let mut name = Name {
            gss,
            handle: null_mut(),
        };
        // SAFETY: the credential is live, and `name` releases the result.
        checked(gss, |minor| unsafe {
            (gss.gss_inquire_cred)(
                minor,
                self.credential,
                &mut name.handle,
                null_mut(),
                null_mut(),
                null_mut(),
            )
        })
        .ok()?;

        // SAFETY: the name is live or null, which the library rejects.
        let (_, text) = output(gss, |minor, text| unsafe {
            (gss.gss_display_name)(minor, name.handle, text, null_mut())
        })
        .ok()?;
        String::from_utf8(text).ok()
    }

    /// Takes the server's token, which is empty at first. Returns the token to send, and whether the context is
    /// established, which includes that the server has proved its identity.
    ///
    /// # Errors
    /// No ticket for the target, or a token that proves nothing.
    pub fn step(&mut self, target: &Target, token: &[u8]) -> Result<(Vec<u8>, bool), Error> {
        let gss = self.gss;
        let target = match target {
            Target::Service(name) => Name::import(gss, name, SERVICE)?,
            Target::Principal(name) => Name::import(gss, name, PRINCIPAL)?,
        };

        let mut flags = 0;
        let unused = null_mut();
        // SAFETY: the handles are live, or null for a new context; the other pointers outlive the call.
        let (major, token) = output(gss, |minor, out| unsafe {
            (gss.gss_init_sec_context)(
                minor,
                self.credential,
                &mut self.context,
                target.handle,
                &oid(KERBEROS),
                FLAGS,
                0,
                unused,
                &buffer(token),
                unused,
                out,
                &mut flags,
                unused,
            )
        })?;

        let is_established = major & CONTINUE_NEEDED == 0;
        if is_established && flags & MUTUAL == 0 {
            return Err(Error::Other("the server did not prove its identity".to_owned()));
        }
        Ok((token, is_established))
    }

    /// Signs a message.
    ///
    /// # Errors
    /// A context that is not established.
    pub fn sign(&mut self, message: &[u8]) -> Result<Vec<u8>, Error> {
        // SAFETY: the context is live or null, which the library rejects; the message outlives the call.
        let signed = output(self.gss, |minor, out| unsafe {
            (self.gss.gss_wrap)(minor, self.context, 0, 0, &buffer(message), null_mut(), out)
        });
        Ok(signed?.1)
    }

    /// Returns the message in a token that the server has signed.
    ///
    /// # Errors
    /// An invalid signature.
    pub fn verify(&mut self, token: &[u8]) -> Result<Vec<u8>, Error> {
        // SAFETY: as in `sign`.
        let message = output(self.gss, |minor, out| unsafe {
            (self.gss.gss_unwrap)(minor, self.context, &buffer(token), out, null_mut(), null_mut())
        });
        Ok(message?.1)
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        // SAFETY: the handles are ours and are not used again; the library accepts null ones.
        unsafe {
            (self.gss.gss_delete_sec_context)(&mut 0, &mut self.context, null_mut());
            (self.gss.gss_release_cred)(&mut 0, &mut self.credential);
        }
    }
}

/// Discards the tickets that were obtained with a keytab.
///
/// When the library cannot refresh them, it reports only that they have expired, and waits before it tries again.
/// Without any, it asks the KDC at once and reports the real cause.
pub fn discard_tickets(principal: Option<&str>, keytab: &Path) {
    let Some(gss) = library::functions() else {
        return;
    };
    let Ok(name) = cache_name(principal, keytab) else {
        return;
    };

    let mut context = null_mut();
    let mut cache = null_mut();
    // SAFETY: each handle is used only after the call that creates it has succeeded, and is released once. Other
    // handles to a memory cache stay valid when it is destroyed.
    unsafe {
        if (gss.krb5_init_context)(&mut context) != 0 {
            return;
        }
        if (gss.krb5_cc_resolve)(context, name.as_ptr(), &mut cache) == 0 {
            (gss.krb5_cc_destroy)(context, cache);
        }
        (gss.krb5_free_context)(context);
    }
}

/// Returns the cache that keeps the tickets of a keytab in this process, apart from those of other identities.
fn cache_name(principal: Option<&str>, keytab: &Path) -> Result<CString, Error> {
    let principal = principal.unwrap_or_default();
    let keytab = keytab.as_os_str();
    text(&[
        b"MEMORY:treekeeper ",
        principal.as_bytes(),
        b" ",
        keytab.as_bytes(),
    ])
}

fn text(parts: &[&[u8]]) -> Result<CString, Error> {
    CString::new(parts.concat()).map_err(|error| Error::Other(error.to_string()))
}

struct Name {
    gss: &'static Functions,
    handle: Handle,
}

impl Name {
    fn import(gss: &'static Functions, text: &str, kind: &'static [u8]) -> Result<Name, Error> {
        let mut name = Name {
            gss,
            handle: null_mut(),
        };
        // SAFETY: the library copies the text and the type.
        checked(gss, |minor| unsafe {
            (gss.gss_import_name)(minor, &buffer(text.as_bytes()), &oid(kind), &mut name.handle)
        })?;
        Ok(name)
    }
}

impl Drop for Name {
    fn drop(&mut self) {
        // SAFETY: the handle is ours and is not used again; the library accepts a null one.
        unsafe { (self.gss.gss_release_name)(&mut 0, &mut self.handle) };
    }
}

fn buffer(bytes: &[u8]) -> Buffer {
    Buffer {
        length: bytes.len(),
        value: bytes.as_ptr(),
    }
}

fn oid(bytes: &'static [u8]) -> Oid {
    Oid {
        length: bytes.len() as u32,
        elements: bytes.as_ptr(),
    }
}

/// Runs a call that fills a buffer, and returns a copy of the content.
fn filled(gss: &Functions, call: impl FnOnce(*mut Buffer)) -> Vec<u8> {
    let mut buffer = Buffer {
        length: 0,
        value: null(),
    };
    call(&mut buffer);
    if buffer.value.is_null() {
        return Vec::new();
    }
    // SAFETY: the library has allocated `length` bytes there, and they are released only after the copy.
    unsafe {
        let bytes = std::slice::from_raw_parts(buffer.value, buffer.length).to_vec();
        (gss.gss_release_buffer)(&mut 0, &mut buffer);
        bytes
    }
}

/// Runs a call with an output buffer, and returns its major status and the output.
fn output(gss: &Functions, call: impl FnOnce(*mut u32, *mut Buffer) -> u32) -> Result<(u32, Vec<u8>), Error> {
    let mut bytes = Vec::new();
    let major = checked(gss, |minor| {
        let mut major = 0;
        bytes = filled(gss, |buffer| major = call(minor, buffer));
        major
    })?;
    Ok((major, bytes))
}

/// Runs a call, and returns its major status unless that is an error.
fn checked(gss: &Functions, call: impl FnOnce(*mut u32) -> u32) -> Result<u32, Error> {
    /// Kerberos error numbers are offsets from this one (krb5_err.et).
    const KRB5_BASE: i32 = -1_765_328_384;
    let mut minor = 0;
    let major = call(&mut minor);
    // The upper 16 bits hold the errors, and the lower ones only supplementary information (RFC 2744).
    if major >> 16 == 0 {
        return Ok(major);
    }

    let offset = minor.cast_signed().wrapping_sub(KRB5_BASE);
    // For a Kerberos error or GSS_S_FAILURE (13), the minor status has the specific message. The kinds are
    // GSS_C_MECH_CODE (2) and GSS_C_GSS_CODE (1).
    let (status, kind) = if (0..256).contains(&offset) || major >> 16 == 13 {
        (minor, 2)
    } else {
        (major, 1)
    };
    // SAFETY: a null mechanism is allowed, and the other pointers outlive the call.
    let text = filled(gss, |text| unsafe {
        (gss.gss_display_status)(&mut 0, status, kind, null(), &mut 0, text);
    });
    let text = String::from_utf8_lossy(&text).trim_end_matches('\0').to_owned();

    Err(match (major >> 16, offset) {
        // KDC_ERR_SVC_UNAVAILABLE, KDC_UNREACH, REALM_CANT_RESOLVE
        (_, 29 | 156 | 220) => Error::Unreachable(text),
        // KDC_ERR_S_PRINCIPAL_UNKNOWN
        (_, 7) => Error::UnknownTarget(text),
        // KDC_ERR_C_PRINCIPAL_UNKNOWN, KDC_ERR_CLIENT_REVOKED, KDC_ERR_PREAUTH_FAILED, AP_ERR_BAD_INTEGRITY, AP_ERR_SKEW
        (_, 6 | 18 | 24 | 31 | 37) => Error::Other(text),
        // GSS_S_NO_CRED, GSS_S_CREDENTIALS_EXPIRED; AP_ERR_TKT_EXPIRED, CC_NOTFOUND, FCC_NOFILE
        (7 | 11, _) | (_, 32 | 141 | 195) => Error::NoCredentials(text),
        _ => Error::Other(text),
    })
}
