//! The server's side of SCRAM. A user who does not exist gets a made-up salt and fails at the proof, like a user with a
//! wrong password. So the answers do not tell which users exist.

use aws_lc_rs::constant_time::verify_slices_are_equal;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;

use super::keys::xor;
use super::messages::{ClientFinal, ClientFirst};
use super::{ITERATIONS_MIN, ScramCredential, ScramHash};
use crate::server::{Context, Identity, OTHER_AUTHORIZATION_ID, Refusal};

/// A login that waits for the client's proof.
pub(crate) struct Challenged {
    hash: ScramHash,
    user: String,
    client_nonce: String,
    /// The nonces of the client and the server, joined.
    nonce: String,
    /// The first messages of both sides, as the proofs cover them.
    transcript: String,
    credential: ScramCredential,
    /// What a correct proof leads to, or why no proof can be correct.
    outcome: Result<Identity, &'static str>,
}

/// Answers the client's first message.
pub(crate) fn challenge(
    hash: ScramHash,
    message: &[u8],
    context: &mut dyn Context,
) -> Result<(Challenged, Vec<u8>), Refusal> {
    let first =
        ClientFirst::parse(message).ok_or_else(|| Refusal::new("the first SCRAM message is malformed"))?;
    if first.authorization_id.as_ref().is_some_and(|id| *id != first.user) {
        return Err(Refusal::told(OTHER_AUTHORIZATION_ID).of(&first.user));
    }
    let mut random = [0; 25];
    context.fill_random(&mut random);
    let nonce = format!("{}{}", first.nonce, letters(&random));
    let (credential, outcome) = match look_up(hash, &first, context) {
        Ok((credential, identity)) => (credential, Ok(identity)),
        Err(reason) => (decoy(hash, &first.user, context), Err(reason)),
    };
    let reply =
        format!("r={nonce},s={},i={}", BASE64_STANDARD.encode(&credential.salt), credential.iterations);
    let transcript = format!("{},{reply}", first.bare);
    let client_nonce = first.nonce.to_owned();
    Ok((
        Challenged { hash, user: first.user, client_nonce, nonce, transcript, credential, outcome },
        reply.into_bytes(),
    ))
}

fn look_up(
    hash: ScramHash,
    first: &ClientFirst,
    context: &dyn Context,
) -> Result<(ScramCredential, Identity), &'static str> {
    let (credential, identity) = if first.is_token {
        let token =
            context.token(hash.mechanism(), &first.user).ok_or("the delegation token does not exist")?;
        (
            token.credential,
            Identity {
                principal: token.owner,
                token_id: Some(first.user.to_string()),
                expires_ms: Some(token.expires_ms),
            },
        )
    } else {
        let credential = context.scram(hash.mechanism(), &first.user);
        (
            credential.ok_or("the user has no credential for this mechanism")?,
            Identity::user(&first.user, None),
        )
    };
    if credential.iterations < ITERATIONS_MIN {
        return Err("the stored credential has fewer than 4096 iterations");
    }
    Ok((credential, identity))
}

/// A credential that looks like the stored ones, and is the same at each attempt and on each node.
fn decoy(hash: ScramHash, user: &str, context: &dyn Context) -> ScramCredential {
    let model = context.any_scram(hash.mechanism());
    let (model_salt, iterations, secret) = model
        .map_or((vec![b'0'; 25], ITERATIONS_MIN, Vec::new()), |it| (it.salt, it.iterations, it.server_key));
    // Without the secret, a client could compute the decoy's salt and tell it from a real one.
    let seed = [context.cluster_id().as_bytes(), hash.mechanism().as_bytes(), &secret].concat();
    let mut salt = ScramHash::Sha512.sign(&seed, user.as_bytes());
    salt.truncate(model_salt.len());
    if model_salt.is_ascii() {
        salt = letters(&salt).into_bytes();
    }
    ScramCredential { salt, stored_key: hash.digest(&seed), server_key: Vec::new(), iterations }
}

/// Digits and small letters, which Kafka's nonces and salts consist of.
fn letters(bytes: &[u8]) -> String {
    bytes.iter().filter_map(|byte| char::from_digit(u32::from(*byte) % 36, 36)).collect()
}

impl Challenged {
    /// Checks the client's final message, and returns the server's.
    pub fn verify(self, message: &[u8], now_ms: i64) -> Result<(Identity, Vec<u8>), Refusal> {
        let refuse = |reason: &str| Refusal::new(reason).of(&self.user);
        let last =
            ClientFinal::parse(message).ok_or_else(|| refuse("the final SCRAM message is malformed"))?;
        // librdkafka before 2.6.1 puts its own nonce in front of the joined one. That still has the server's whole nonce,
        // and the proof covers it.
        let repeats_own_nonce = last.nonce.strip_prefix(&self.client_nonce) == Some(&self.nonce);
        if last.nonce != self.nonce && !repeats_own_nonce {
            return Err(refuse("the nonce of the final SCRAM message is wrong"));
        }
        let (hash, stored_key) = (self.hash, &self.credential.stored_key);
        let signed = format!("{},{}", self.transcript, last.without_proof);
        let signature = hash.sign(stored_key, signed.as_bytes());
        let is_proved = last.proof.len() == signature.len()
            && verify_slices_are_equal(&hash.digest(&xor(&last.proof, &signature)), stored_key).is_ok();
        let identity = self.outcome.clone().map_err(refuse)?;
        if !is_proved {
            return Err(refuse("the password is wrong"));
        }
        if identity.expires_ms.is_some_and(|expires_ms| expires_ms <= now_ms) {
            return Err(refuse("the delegation token has expired"));
        }
        let signature = BASE64_STANDARD.encode(hash.sign(&self.credential.server_key, signed.as_bytes()));
        Ok((identity, format!("v={signature}").into_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_librdkafka_may_repeat_its_nonce_but_a_replay_fails() {
        let hash = ScramHash::Sha256;
        let salted = hash.salted_password(b"pencil", b"salt", 1);
        let transcript = |server: &str| format!("n=user,r=client,r=client{server}");
        let proof = |nonce: &str| {
            let signed = format!("{},c=biws,r={nonce}", transcript("server"));
            let signature = hash.sign(&hash.stored_key(&salted), signed.as_bytes());
            BASE64_STANDARD.encode(xor(&hash.client_key(&salted), &signature))
        };
        let accepts = |server: &str, nonce: &str, proof: String| {
            let challenged = Challenged {
                hash,
                user: "user".into(),
                client_nonce: "client".into(),
                nonce: format!("client{server}"),
                transcript: transcript(server),
                credential: hash.credential(b"pencil", b"salt", 1),
                outcome: Ok(Identity::user("user", None)),
            };
            challenged.verify(format!("c=biws,r={nonce},p={proof}").as_bytes(), 0).is_ok()
        };
        let repeated = "clientclientserver";
        assert!(accepts("server", repeated, proof(repeated)));
        for nonce in
            ["otherclientserver", "clientclientclientserver", "clientclientserve", "clientclient", "server"]
        {
            assert!(!accepts("server", nonce, proof(nonce)), "{nonce}");
        }
        assert!(!accepts("later", repeated, proof(repeated)));
        assert!(!accepts("later", "clientclientlater", proof(repeated)));
    }

    #[test]
    fn the_example_of_rfc_7677() {
        let (nonce, salt) =
            ("rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0", "W22ZaJ0SNY7soEsUEjb6gQ==");
        let challenged = Challenged {
            hash: ScramHash::Sha256,
            user: "user".into(),
            client_nonce: "rOprNGfwEbeRWgbNEkqO".into(),
            nonce: nonce.into(),
            transcript: format!("n=user,r=rOprNGfwEbeRWgbNEkqO,r={nonce},s={salt},i=4096"),
            credential: ScramHash::Sha256.credential(b"pencil", &BASE64_STANDARD.decode(salt).unwrap(), 4096),
            outcome: Ok(Identity::user("user", None)),
        };
        let last = format!("c=biws,r={nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=");
        let (_, reply) = challenged.verify(last.as_bytes(), 0).unwrap();
        assert_eq!(reply, b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
    }
}
