//! Gets Kerberos credentials from the keytab or the ticket cache that the options of `Krb5LoginModule` name.

use std::ffi::{CStr, CString};
use std::ptr::null_mut;

use libgssapi::credential::Cred;
use libgssapi::error::{Error as GssError, MajorFlags};
use libgssapi::name::Name;
use libgssapi::oid::{GSS_MECH_KRB5, GSS_NT_KRB5_PRINCIPAL};
use libgssapi_sys as sys;

use crate::Error;
use crate::error::printable;
use crate::jaas::Options;
use crate::properties::get;

#[derive(Clone, Copy)]
pub(super) enum Role {
    Client,
    Server,
}

/// The option `principal`. None stands for any: the option is missing, or `*`.
pub(super) fn principal(options: &Options) -> Option<&str> {
    get(options, "principal").filter(|name| *name != "*")
}

/// The option `keyTab`, which Java also takes as a URL. The library would call an unreadable keytab empty.
pub(super) fn keytab(options: &Options) -> Result<Option<&str>, Error> {
    let Some(given) = get(options, "keyTab") else { return Ok(None) };
    let path = given.strip_prefix("file://").or(given.strip_prefix("file:")).unwrap_or(given);
    std::fs::File::open(path)
        .map(|_| Some(path))
        .map_err(|error| Error::Config(format!("sasl.jaas.config: cannot read the keyTab {path}: {error}")))
}

/// The realm that the Kerberos configuration adds to a name without one.
pub(super) fn default_realm() -> Option<String> {
    let name = Name::new(b"any", Some(GSS_NT_KRB5_PRINCIPAL)).ok()?.canonicalize(Some(GSS_MECH_KRB5)).ok()?;
    Some(name.to_string().split_once('@')?.1.to_owned())
}

/// The library writes `kind (detail)`. The detail says more, unless the error has none.
pub(super) fn explain(error: GssError) -> String {
    let text = error.to_string();
    let (kind, detail) = text.split_once(" (").unwrap_or((&text, ""));
    printable(match detail.trim().strip_suffix(')') {
        Some("Success" | "Unknown error") | None => kind.split('.').next().unwrap_or(kind),
        Some(detail) => detail,
    })
}

/// Calls `gss_acquire_cred_from`, which `libgssapi` does not wrap. The other way to name a keytab is an environment
/// variable, which cannot differ between listeners. `store` has MIT's keys: `keytab`, `client_keytab` and `ccache`.
pub(super) fn acquire(
    role: Role,
    principal: Option<&str>,
    store: &[(&CStr, &str)],
) -> Result<Cred, GssError> {
    let values: Result<Vec<CString>, _> = store.iter().map(|(_, value)| CString::new(*value)).collect();
    let values = values.map_err(|_| GssError { major: MajorFlags::GSS_S_NO_CRED, minor: 0 })?;
    let pairs = store.iter().zip(&values);
    let mut elements: Vec<_> = pairs
        .map(|((key, _), value)| sys::gss_key_value_element_desc { key: key.as_ptr(), value: value.as_ptr() })
        .collect();
    let set = sys::gss_key_value_set_desc { count: elements.len() as u32, elements: elements.as_mut_ptr() };
    let (mut name_type, mut kerberos) = (oid(&GSS_NT_KRB5_PRINCIPAL), oid(&GSS_MECH_KRB5));
    let mut mechanisms = sys::gss_OID_set_desc { count: 1, elements: &raw mut kerberos };
    let usage = match role {
        Role::Client => sys::GSS_C_INITIATE,
        Role::Server => sys::GSS_C_ACCEPT,
    };
    let (mut major, mut minor, mut name, mut credential) = (sys::GSS_S_COMPLETE, 0, null_mut(), null_mut());
    // SAFETY: each pointer is null where the API allows it, or refers to a local value that outlives the calls. The library
    // only reads the inputs. The name is released here, and `Cred` becomes the only owner of the new credential.
    unsafe {
        if let Some(text) = principal {
            let mut text =
                sys::gss_buffer_desc { length: text.len(), value: text.as_ptr().cast_mut().cast() };
            major = sys::gss_import_name(&raw mut minor, &raw mut text, &raw mut name_type, &raw mut name);
        }
        if major == sys::GSS_S_COMPLETE {
            major = sys::gss_acquire_cred_from(
                &raw mut minor,
                name,
                sys::_GSS_C_INDEFINITE,
                &raw mut mechanisms,
                usage as sys::gss_cred_usage_t,
                if store.is_empty() { std::ptr::null() } else { &raw const set },
                &raw mut credential,
                null_mut(),
                null_mut(),
            );
        }
        if !name.is_null() {
            sys::gss_release_name(&mut 0, &raw mut name);
        }
        match major {
            sys::GSS_S_COMPLETE => Ok(Cred::from_c(credential)),
            _ => Err(GssError { major: MajorFlags::from_bits_retain(major), minor }),
        }
    }
}

fn oid(bytes: &'static [u8]) -> sys::gss_OID_desc {
    sys::gss_OID_desc { length: bytes.len() as u32, elements: bytes.as_ptr().cast_mut().cast() }
}
