//! The client's side of a login. All that may block happens in [`Login::begin`]; an [`Exchange`] only computes.

use std::fmt;
use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;

use crate::jaas::{Account, Jaas};
use crate::kerberos::{Initiating, Initiator};
use crate::mechanism::{CLIENT_CLASSES, Mechanism, refuse_other_classes};
use crate::oauth::{OAuthExchange, OAuthLogin};
use crate::scram::{ScramExchange, ScramLogin};
use crate::{Error, Properties, msk, plain};

/// The credentials of a client. Its connections share it, and with it the salted password or the token.
pub struct Login {
    mechanism: Mechanism,
    credentials: Credentials,
}

enum Credentials {
    Plain(Vec<u8>),
    Scram(Arc<ScramLogin>),
    OAuth(Arc<OAuthLogin>),
    Kerberos(Initiator),
}

impl Login {
    /// Checks the `sasl.*` settings. It does not use the network.
    pub fn new(properties: &Properties) -> Result<Login, Error> {
        if let Some(tokens) = msk::tokens(properties)? {
            let credentials = Credentials::OAuth(Arc::new(OAuthLogin::for_msk(tokens)));
            return Ok(Login { mechanism: Mechanism::OAuthBearer, credentials });
        }
        let mechanism = Mechanism::of(properties)?;
        refuse_other_classes(properties, CLIENT_CLASSES)?;
        let jaas = Jaas::of(properties)?;
        let credentials = match mechanism {
            Mechanism::Plain => Credentials::Plain(plain::message(&jaas.account(mechanism)?)),
            Mechanism::Scram(hash) => {
                Credentials::Scram(Arc::new(ScramLogin::new(hash, jaas.account(mechanism)?)))
            }
            Mechanism::OAuthBearer => Credentials::OAuth(Arc::new(OAuthLogin::new(properties, &jaas)?)),
            Mechanism::Gssapi => Credentials::Kerberos(Initiator::new(properties, &jaas)?),
        };
        Ok(Login { mechanism, credentials })
    }

    /// A login by PLAIN or SCRAM, for a service that has got the password from its own client.
    pub fn with_password(mechanism: &str, user: &str, password: &str) -> Result<Login, Error> {
        if [user, password].iter().any(|text| text.contains('\0')) {
            return Err(Error::Config("A user name or a password may not have a zero byte".to_owned()));
        }
        let account = Account { user: user.to_owned(), password: password.to_owned(), is_token: false };
        let mechanism = Mechanism::of(&[("sasl.mechanism".to_owned(), mechanism.to_owned())].into())?;
        let credentials = match mechanism {
            Mechanism::Plain => Credentials::Plain(plain::message(&account)),
            Mechanism::Scram(hash) => Credentials::Scram(Arc::new(ScramLogin::new(hash, account))),
            other => return Err(Error::Config(format!("{} takes no password", other.name()))),
        };
        Ok(Login { mechanism, credentials })
    }

    /// A login by OAUTHBEARER, for a service that has got the token from its own client.
    pub fn with_token(token: &str) -> Result<Login, Error> {
        let credentials = Credentials::OAuth(Arc::new(OAuthLogin::with_token(token)?));
        Ok(Login { mechanism: Mechanism::OAuthBearer, credentials })
    }

    /// OAUTHBEARER with a token that the caller renews. `supplier` is called for each authentication, and may block.
    pub fn with_token_supplier(
        supplier: impl Fn() -> Result<String, String> + Send + Sync + 'static,
    ) -> Login {
        let credentials = Credentials::OAuth(Arc::new(OAuthLogin::with_supplier(Box::new(supplier))));
        Login { mechanism: Mechanism::OAuthBearer, credentials }
    }

    pub fn mechanism(&self) -> &str {
        self.mechanism.name()
    }

    /// Whether the token is one of MSK's IAM authentication.
    pub fn is_for_msk(&self) -> bool {
        matches!(&self.credentials, Credentials::OAuth(login) if login.is_for_msk())
    }

    /// Whether [`Login::begin`] may wait for a token endpoint or a KDC.
    pub fn may_block(&self) -> bool {
        matches!(self.mechanism, Mechanism::OAuthBearer | Mechanism::Gssapi)
    }

    /// The token of a login by OAUTHBEARER, for a request over HTTP. It may block as [`Login::begin`] does.
    pub fn token(&self) -> Result<Option<String>, Error> {
        match &self.credentials {
            Credentials::OAuth(login) => login.token().map(Some),
            _ => Ok(None),
        }
    }

    /// Begins a login at the server with this host name.
    pub fn begin(&self, host: &str) -> Result<Exchange, Error> {
        Ok(Exchange(match &self.credentials {
            Credentials::Plain(message) => State::Plain(Some(message.clone())),
            Credentials::Scram(login) => State::Scram(ScramExchange::new(login.clone(), random_text()?)),
            Credentials::OAuth(login) => State::OAuth(login.begin(host)?),
            Credentials::Kerberos(initiator) => State::Kerberos(initiator.begin(host)?),
        }))
    }
}

/// `USER:PASSWORD` from `sasl.jaas.config`, for a request over HTTP.
pub fn user_info(properties: &Properties) -> Result<String, Error> {
    let Account { user, password, .. } = Jaas::of(properties)?.account(Mechanism::Plain)?;
    Ok(format!("{user}:{password}"))
}

/// 144 random bits as text.
pub(crate) fn random_text() -> Result<String, Error> {
    let mut bytes = [0; 18];
    aws_lc_rs::rand::fill(&mut bytes)
        .map_err(|_| Error::Unavailable("The operating system gives no random numbers".to_owned()))?;
    Ok(BASE64_URL_SAFE_NO_PAD.encode(bytes))
}

/// One login on one connection.
pub struct Exchange(State);

enum State {
    Plain(Option<Vec<u8>>),
    Scram(ScramExchange),
    OAuth(OAuthExchange),
    Kerberos(Initiating),
}

impl Exchange {
    /// Takes the server's answer, or no bytes at first. Returns the next message, or None if the login is complete.
    pub fn step(&mut self, from_server: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        match &mut self.0 {
            State::Plain(message) => Ok(message.take()),
            State::Scram(exchange) => exchange.step(from_server),
            State::OAuth(exchange) => exchange.step(from_server),
            State::Kerberos(exchange) => exchange.step(from_server),
        }
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Login({})", self.mechanism.name())
    }
}

impl fmt::Debug for Exchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Exchange")
    }
}
