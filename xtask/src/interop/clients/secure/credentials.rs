//! The certificates, the signing key and the tokens of a secure run. OpenSSL makes them, so that they do not depend on
//! the code under test.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::json;

use crate::support::install::quietly;

pub const ISSUER: &str = "compat-issuer";
pub const AUDIENCE: &str = "compat";

/// A folder with `authority.crt`, `node.pem`, `client.crt`, `client.key`, `keys.json`, `good.token` and `forged.token`.
pub struct Credentials(PathBuf);

impl Credentials {
    pub fn make(folder: &Path, certificate_user: &str, token_user: &str) -> Result<Credentials> {
        fs::create_dir_all(folder)?;
        let made = Credentials(folder.to_owned());
        let new = |name: &str, subject: &str, more: &str| {
            let key = format!("-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {name}.key");
            made.openssl(&format!("req -x509 {key} -out {name}.crt -days 365 -subj /CN={subject} {more}"))
        };
        new("authority", "compat-authority", "-addext keyUsage=keyCertSign")?;
        let signed = "-CA authority.crt -CAkey authority.key -addext basicConstraints=CA:FALSE";
        new("node", "node", &format!("{signed} -addext subjectAltName=DNS:localhost,IP:127.0.0.1"))?;
        new("client", certificate_user, signed)?;
        fs::write(
            made.path("node.pem"),
            [fs::read(made.path("node.key"))?, fs::read(made.path("node.crt"))?].concat(),
        )?;
        made.write_tokens(token_user)?;
        Ok(made)
    }

    pub fn path(&self, name: &str) -> String {
        self.0.join(name).display().to_string()
    }

    fn openssl(&self, line: &str) -> Result<String> {
        quietly(Command::new("openssl").args(line.split_whitespace()).current_dir(&self.0))
    }

    /// The forged token has the claims of the good one, and the signature of other claims.
    fn write_tokens(&self, user: &str) -> Result<()> {
        self.openssl("genrsa -out issuer.key 2048")?;
        let modulus = self.openssl("rsa -in issuer.key -noout -modulus")?;
        let digits = modulus.trim().strip_prefix("Modulus=").context("openssl printed no modulus")?;
        let modulus =
            digits.as_bytes().chunks(2).map(|pair| u8::from_str_radix(&String::from_utf8_lossy(pair), 16));
        let modulus = URL_SAFE_NO_PAD.encode(modulus.collect::<Result<Vec<u8>, _>>()?);
        let key =
            json!({ "kty": "RSA", "kid": "1", "use": "sig", "alg": "RS256", "n": modulus, "e": "AQAB" });
        fs::write(self.path("keys.json"), json!({ "keys": [key] }).to_string())?;
        let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
        let content = |user: &str| {
            let claims =
                json!({ "sub": user, "iss": ISSUER, "aud": AUDIENCE, "iat": now, "exp": now + 86_400 });
            let parts = [json!({ "alg": "RS256", "kid": "1" }), claims];
            parts.map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".")
        };
        for (file, signed_user) in [("good.token", user), ("forged.token", "another")] {
            fs::write(self.path("content"), content(signed_user))?;
            self.openssl("dgst -sha256 -sign issuer.key -out signature content")?;
            let signature = URL_SAFE_NO_PAD.encode(fs::read(self.path("signature"))?);
            fs::write(self.path(file), format!("{}.{signature}", content(user)))?;
        }
        Ok(())
    }
}
