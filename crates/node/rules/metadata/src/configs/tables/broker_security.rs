//! Broker configs of TLS, SASL, tokens and authorization.
//! Each row has the type, name, default, allowed values, importance, update mode and description.

use crate::configs::definition::*;

pub(crate) static ROWS: &[Definition] = &[
    string("authorizer.class.name", Text("")).low().doc(
        "org.apache.kafka.metadata.authorizer.StandardAuthorizer enforces ACLs; empty allows everything.",
    ),
    int("connection.failed.authentication.delay.ms", Text("100")).at_least(0).low().doc(
        "How long a connection whose authentication has failed is kept before it is closed, so that guesses \
              take time.",
    ),
    long("connections.max.reauth.ms", Text("0"))
        .doc("Maximum time before a connection must re-authenticate; 0 disables re-authentication."),
    long("delegation.token.expiry.check.interval.ms", Text("3600000"))
        .at_least(1)
        .low()
        .doc("How often expired delegation tokens are removed."),
    long("delegation.token.expiry.time.ms", Text("86400000"))
        .at_least(1)
        .doc("How long a delegation token is good before it must be renewed."),
    long("delegation.token.max.lifetime.ms", Text("604800000"))
        .at_least(1)
        .doc("Age past which a delegation token cannot be renewed."),
    password("delegation.token.secret.key", NULL).doc(
        "Secret that delegation tokens are signed with, the same on all nodes; without it there \
              are none.",
    ),
    class(
        "principal.builder.class",
        Text("org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"),
    )
    .per_broker()
    .doc("Java class that builds the principal of an authenticated client in Kafka."),
    class("sasl.client.callback.handler.class", NULL)
        .doc("Java class that gives this node's credentials to other nodes in Kafka."),
    list("sasl.enabled.mechanisms", Text("GSSAPI"))
        .items(&[], EMPTY_ALLOWED)
        .per_broker()
        .doc("SASL mechanisms that clients may authenticate with."),
    password("sasl.jaas.config", NULL).per_broker().doc(
        "Credentials for SASL, in Java's JAAS notation; for one listener and mechanism with their \
              prefix.",
    ),
    string("sasl.kerberos.kinit.cmd", Text("/usr/bin/kinit")).per_broker().doc("Path of Kerberos' kinit."),
    long("sasl.kerberos.min.time.before.relogin", Text("60000"))
        .per_broker()
        .doc("Minimum time between two renewals of a Kerberos ticket."),
    list("sasl.kerberos.principal.to.local.rules", Text("DEFAULT"))
        .items(&[], EMPTY_ALLOWED)
        .per_broker()
        .doc("Rules that make a short user name of a Kerberos principal; the first that matches counts."),
    string("sasl.kerberos.service.name", NULL)
        .per_broker()
        .doc("Kerberos service name that the brokers run under."),
    double("sasl.kerberos.ticket.renew.jitter", Text("0.05"))
        .per_broker()
        .doc("Random share added to the time at which a Kerberos ticket is renewed."),
    double("sasl.kerberos.ticket.renew.window.factor", Text("0.8"))
        .per_broker()
        .doc("Share of a Kerberos ticket's life after which it is renewed."),
    class("sasl.login.callback.handler.class", NULL)
        .doc("Java class that gets the credentials of this node in Kafka."),
    class("sasl.login.class", NULL).doc("Java class that logs this node in in Kafka."),
    int("sasl.login.connect.timeout.ms", NULL)
        .low()
        .doc("Time to wait for a connection to the provider of OAuth tokens; 10 seconds if unset."),
    int("sasl.login.read.timeout.ms", NULL)
        .low()
        .doc("Time to wait for a response of the provider of OAuth tokens; 10 seconds if unset."),
    short("sasl.login.refresh.buffer.seconds", Text("300"))
        .per_broker()
        .doc("Time before its end at which an OAuth token is renewed at the latest."),
    short("sasl.login.refresh.min.period.seconds", Text("60"))
        .per_broker()
        .doc("Minimum time between two renewals of an OAuth token."),
    double("sasl.login.refresh.window.factor", Text("0.8"))
        .per_broker()
        .doc("Share of an OAuth token's life after which it is renewed."),
    double("sasl.login.refresh.window.jitter", Text("0.05"))
        .per_broker()
        .doc("Random share added to the time at which an OAuth token is renewed."),
    long("sasl.login.retry.backoff.max.ms", Text("10000"))
        .low()
        .doc("How long a client without a valid OAuth token retries its request to the provider."),
    long("sasl.login.retry.backoff.ms", Text("100"))
        .low()
        .doc("Initial backoff before the provider of OAuth tokens is asked again; it doubles each time."),
    string("sasl.mechanism.controller.protocol", Text("GSSAPI"))
        .high()
        .doc("SASL mechanism with which nodes authenticate to the controllers."),
    string("sasl.mechanism.inter.broker.protocol", Text("GSSAPI"))
        .per_broker()
        .doc("SASL mechanism with which brokers authenticate to one another."),
    string("sasl.oauthbearer.assertion.algorithm", Text("RS256"))
        .one_of_ignoring_case(&["ES256", "RS256"])
        .doc("Algorithm that signs the assertion with which this node requests an OAuth token."),
    string("sasl.oauthbearer.assertion.claim.aud", NULL).doc("Audience that the assertion names."),
    int("sasl.oauthbearer.assertion.claim.exp.seconds", Text("300"))
        .between(0, 86400)
        .low()
        .doc("How long the assertion is good."),
    string("sasl.oauthbearer.assertion.claim.iss", NULL).doc("Issuer that the assertion names."),
    boolean("sasl.oauthbearer.assertion.claim.jti.include", Text("false"))
        .doc("Give each assertion an id of its own."),
    int("sasl.oauthbearer.assertion.claim.nbf.seconds", Text("60"))
        .between(0, 3600)
        .low()
        .doc("How far back the assertion begins to be good, for clocks that differ."),
    string("sasl.oauthbearer.assertion.claim.sub", NULL).doc("Subject that the assertion names."),
    string("sasl.oauthbearer.assertion.file", NULL).doc("File with a ready-made assertion."),
    string("sasl.oauthbearer.assertion.private.key.file", NULL)
        .doc("PEM file with the private key that signs the assertion."),
    password("sasl.oauthbearer.assertion.private.key.passphrase", NULL).doc("Password of the private key that signs the assertion."),
    string("sasl.oauthbearer.assertion.template.file", NULL)
        .doc("JSON file with further fields for the assertion, in the objects header and payload."),
    string("sasl.oauthbearer.client.credentials.client.id", NULL)
        .doc("Client id with which this node requests an OAuth token."),
    password("sasl.oauthbearer.client.credentials.client.secret", NULL)
        .doc("Client secret with which this node requests an OAuth token."),
    int("sasl.oauthbearer.clock.skew.seconds", Text("30"))
        .low()
        .doc("How far the clock of the provider of OAuth tokens may differ from this node's."),
    list("sasl.oauthbearer.expected.audience", Text(""))
        .items(&[], EMPTY_ALLOWED)
        .high()
        .doc("Audiences of which an OAuth token must name one. If this is empty, tokens that name an audience \
              are refused."),
    string("sasl.oauthbearer.expected.issuer", NULL).high().doc("Issuer that an OAuth token must name; any if unset."),
    long("sasl.oauthbearer.jwks.endpoint.refresh.ms", Text("3600000"))
        .low()
        .doc("How often the keys that OAuth tokens are checked with are fetched again. A file is read every \
              second."),
    long("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", Text("10000"))
        .low()
        .doc("Time for all retries of a failed request for the keys of OAuth tokens."),
    long("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", Text("100"))
        .low()
        .doc("Initial backoff after a failed request for the keys of OAuth tokens; it doubles each time."),
    string("sasl.oauthbearer.jwks.endpoint.url", NULL)
        .doc("The keys that OAuth tokens are checked with, as an https or file URL. An http URL works with a \
              warning."),
    class(
        "sasl.oauthbearer.jwt.retriever.class",
        Text("org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever"),
    )
    .doc("Java class that gets OAuth tokens in Kafka."),
    class(
        "sasl.oauthbearer.jwt.validator.class",
        Text("org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator"),
    )
    .doc("Java class that checks OAuth tokens in Kafka."),
    string("sasl.oauthbearer.scope", NULL).doc("Scope that this node requests with its OAuth token."),
    string("sasl.oauthbearer.scope.claim.name", Text("scope"))
        .low()
        .doc("Claim of an OAuth token that holds its scopes."),
    string("sasl.oauthbearer.sub.claim.name", Text("sub"))
        .low()
        .doc("Claim of an OAuth token that holds the user's name."),
    string("sasl.oauthbearer.token.endpoint.url", NULL)
        .doc("Where this node gets its OAuth token: the URL of the provider, or a file URL, which is read each \
              time."),
    class("sasl.server.callback.handler.class", NULL).doc("Java class that checks credentials in Kafka."),
    int("sasl.server.max.receive.size", Text("524288")).doc("Largest request before authentication, at most 4 MiB. All such requests share 8 MiB. When that \
              is used up, only requests up to 16 KiB are read."),
    string("security.inter.broker.protocol", Text("PLAINTEXT"))
        .one_of(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"])
        .doc("Security protocol among brokers when no listener name is given."),
    string("security.providers", NULL)
        .low()
        .doc("Java classes that bring further security algorithms to Kafka."),
    boolean("ssl.allow.dn.changes", Text("false"))
        .low()
        .doc("Allow a new certificate, loaded while the node runs, to have another distinguished name."),
    boolean("ssl.allow.san.changes", Text("false")).low().doc(
        "Allow a new certificate, loaded while the node runs, to lack alternative names of the old \
              one.",
    ),
    list("ssl.cipher.suites", Text(""))
        .items(&[], EMPTY_ALLOWED)
        .per_broker()
        .doc("TLS cipher suites by Java's names, in order of preference. Empty means all, with AES-128-GCM \
              first."),
    string("ssl.client.auth", Text("none")).one_of(&["required", "requested", "none"]).per_broker().doc(
        "Whether clients must present a certificate for mutual TLS (required), may (requested), or are \
              not asked for one (none). With requested, a client without one is User:ANONYMOUS, and a bad one \
              is refused.",
    ),
    list("ssl.enabled.protocols", Text("TLSv1.2,TLSv1.3"))
        .items(&[], EMPTY_ALLOWED)
        .per_broker()
        .doc("TLS versions that may be used. Those before 1.2 stay off, with a warning."),
    string("ssl.endpoint.identification.algorithm", Text("https")).low().per_broker().doc(
        "How the name in another node's certificate is checked: https compares it with the host; \
              empty does not.",
    ),
    class("ssl.engine.factory.class", NULL)
        .low()
        .per_broker()
        .doc("Java class that makes TLS connections in Kafka."),
    password("ssl.key.password", NULL).per_broker().doc("Password of the private keys; the key store's if unset."),
    string("ssl.keymanager.algorithm", Text("SunX509"))
        .per_broker()
        .doc("Java's algorithm for choosing a key. Has no effect here."),
    password("ssl.keystore.certificate.chain", NULL)
        .per_broker()
        .doc("This node's certificate and its chain, as PEM text."),
    password("ssl.keystore.key", NULL).per_broker().doc("This node's private key, as PEM text."),
    string("ssl.keystore.location", NULL)
        .per_broker()
        .doc("File with this node's private key and certificate."),
    password("ssl.keystore.password", NULL).per_broker().doc("Password of the key store; PEM files have none."),
    string("ssl.keystore.type", Text("JKS")).per_broker().doc("Format of the key store: JKS, JCEKS, PKCS12 or PEM. Any of these works, because the file's \
              content decides."),
    string("ssl.principal.mapping.rules", Text("DEFAULT")).low().doc(
        "Rules that make a user name of a certificate's distinguished name; the first that matches \
              counts.",
    ),
    string("ssl.protocol", Text("TLSv1.3")).per_broker().doc("Newest TLS version that outgoing connections offer."),
    string("ssl.provider", NULL).per_broker().doc("Java's security provider for TLS. Has no effect here."),
    string("ssl.secure.random.implementation", NULL)
        .low()
        .per_broker()
        .doc("Java's source of random numbers for TLS. Has no effect here."),
    string("ssl.trustmanager.algorithm", Text("PKIX"))
        .per_broker()
        .doc("Java's algorithm for validating certificates. Custom ones are refused."),
    password("ssl.truststore.certificates", NULL)
        .per_broker()
        .doc("Certificates that are trusted, as PEM text."),
    string("ssl.truststore.location", NULL).per_broker().doc("File with the certificates that are trusted. Without a trust store, those of the system or of \
              SSL_CERT_FILE are."),
    password("ssl.truststore.password", NULL)
        .per_broker()
        .doc("Password of the trust store; without it, the integrity of the file is not checked."),
    string("ssl.truststore.type", Text("JKS")).per_broker().doc("Format of the trust store: JKS, JCEKS, PKCS12 or PEM. Any of these works, because the file's \
              content decides."),
];
