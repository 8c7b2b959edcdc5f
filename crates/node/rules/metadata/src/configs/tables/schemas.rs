//! The configs of schema validation, under Confluent's names. Kafka lacks them, so DescribeConfigs lists them only where
//! they are set.

use crate::configs::definition::*;
use crate::configs::schema_validation::STRATEGIES;

pub(crate) static TOPIC: &[Definition] = &[
    boolean("confluent.key.schema.validation", Text("false"))
        .internal()
        .doc("Whether each key must carry the id of a schema that the registry has for this topic."),
    boolean("confluent.value.schema.validation", Text("false"))
        .internal()
        .doc("Whether each value must carry the id of a schema that the registry has for this topic."),
    string("confluent.key.subject.name.strategy", Text(STRATEGIES[0]))
        .one_of(STRATEGIES)
        .internal()
        .doc("The subject that must have the schema of a key."),
    string("confluent.value.subject.name.strategy", Text(STRATEGIES[0]))
        .one_of(STRATEGIES)
        .internal()
        .doc("The subject that must have the schema of a value."),
];

pub(crate) static BROKER: &[Definition] = &[
    // A URL may contain a password.
    password("confluent.schema.registry.url", NULL).internal().doc(
        "URLs of the schema registry for validation, the console and the REST API, separated by commas. \
              They are hidden because they may contain a password.",
    ),
    string("confluent.basic.auth.credentials.source", NULL)
        .internal()
        .doc("Where the credentials for the schema registry come from: URL or USER_INFO."),
    password("confluent.basic.auth.user.info", NULL)
        .internal()
        .doc("The credentials for the schema registry, as user:password."),
    string("confluent.bearer.auth.credentials.source", NULL)
        .internal()
        .doc("Where the token for the schema registry comes from: STATIC_TOKEN."),
    password("confluent.bearer.auth.token", NULL).internal().doc("The token for the schema registry."),
    string("confluent.ssl.endpoint.identification.algorithm", NULL)
        .internal()
        .doc("Empty if the host name in the schema registry's certificate is not checked."),
    password("confluent.ssl.key.password", NULL)
        .internal()
        .doc("Password of the private key that is shown to the schema registry."),
    string("confluent.ssl.keystore.location", NULL)
        .internal()
        .doc("File with the key and the certificate that are shown to the schema registry."),
    password("confluent.ssl.keystore.password", NULL)
        .internal()
        .doc("Password of the key store for the schema registry."),
    string("confluent.ssl.keystore.type", NULL)
        .internal()
        .doc("Format of the key store for the schema registry: JKS, PKCS12 or PEM."),
    string("confluent.ssl.truststore.location", NULL)
        .internal()
        .doc("File with the certificate authorities that may sign the schema registry's certificate."),
    password("confluent.ssl.truststore.password", NULL)
        .internal()
        .doc("Password of the trust store for the schema registry."),
    string("confluent.ssl.truststore.type", NULL)
        .internal()
        .doc("Format of the trust store for the schema registry: JKS, PKCS12 or PEM."),
];
