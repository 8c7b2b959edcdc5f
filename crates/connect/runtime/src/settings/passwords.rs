//! The users of Kafka's `BasicAuthSecurityRestExtension`. The section `KafkaConnect` of the JAAS file names files of
//! `user: password` lines. They are read once, at the start.

use std::collections::BTreeMap;
use std::path::Path;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{Digest, SHA256, digest};
use axum::http::HeaderMap;
use axum::http::header::AUTHORIZATION;
use barnabas_http::Credentials;

const SECTION: &str = "KafkaConnect";
const MODULE: &str = "org.apache.kafka.connect.rest.basic.auth.extension.PropertyFileLoginModule";

/// The hash of each user's password. Hashes have one length, so the time of a comparison tells nothing.
pub struct Passwords(BTreeMap<String, Digest>);

impl Passwords {
    /// `java_options` is the value of `KAFKA_OPTS`.
    pub fn read(java_options: &str) -> Result<Passwords, String> {
        let modules = sasl::login_modules(java_options, SECTION).map_err(|error| error.to_string())?;
        let file = match &modules[..] {
            [(class, options)] if class == MODULE => options.get("file"),
            _ => None,
        };
        let file = file.ok_or_else(|| {
            format!(
                "BasicAuthSecurityRestExtension needs KAFKA_OPTS=-Djava.security.auth.login.config=FILE, and in that file \
                 this section with no other module: {SECTION} {{ {MODULE} required file=\"PASSWORDS\"; }};"
            )
        })?;
        let users = crate::files::read_properties(Path::new(file))?;
        // Kafka lets every caller in if the file is empty.
        if users.is_empty() || users.values().any(String::is_empty) {
            return Err(format!("{file} must have a line 'user: password' for each user, and at least one"));
        }
        Ok(Passwords::of(users))
    }

    pub fn of(users: impl IntoIterator<Item = (String, String)>) -> Passwords {
        Passwords(
            users.into_iter().map(|(user, password)| (user, digest(&SHA256, password.as_bytes()))).collect(),
        )
    }

    pub fn accepts_header(&self, headers: &HeaderMap) -> bool {
        let credentials = headers.get(AUTHORIZATION).map(|header| Credentials::parse(header.as_bytes()));
        matches!(credentials, Some(Ok(Credentials::Password { user, password })) if self.accepts(&user, &password))
    }

    fn accepts(&self, user: &str, password: &str) -> bool {
        let given = digest(&SHA256, password.as_bytes());
        self.0.get(user).is_some_and(|known| verify_slices_are_equal(known.as_ref(), given.as_ref()).is_ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_users_of_the_file_are_accepted() {
        let folder = tempfile::tempdir().unwrap();
        let (jaas, users) = (folder.path().join("jaas"), folder.path().join("users"));
        let options =
            format!("-Dusers={} -Djava.security.auth.login.config={}", users.display(), jaas.display());
        let read = |module: &str, lines: &str| {
            std::fs::write(&jaas, format!("{SECTION} {{ {module} required file=\"${{users}}\"; }};"))
                .unwrap();
            std::fs::write(&users, lines).unwrap();
            Passwords::read(&options)
        };
        let passwords = read(MODULE, "\u{feff}ann: one\r\nbob=two").unwrap();
        let accepted = [("ann", "one"), ("bob", "two"), ("ann", "two"), ("eve", "")]
            .map(|(user, it)| passwords.accepts(user, it));
        assert_eq!(accepted, [true, true, false, false]);
        assert!(read(MODULE, "# no user").is_err() && read(MODULE, "ann").is_err());
        assert!(read("com.example.LdapLoginModule", "ann: one").is_err() && Passwords::read("").is_err());
    }
}
