//! Sets up the client of each provider. Credentials in the settings win over those of the environment.

use std::sync::Arc;
use std::time::Duration;

use http_client::http::{HeaderMap, HeaderValue};
use object_store::aws::AmazonS3Builder;
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::{BackoffConfig, ClientOptions, RetryConfig};

use super::Client;
use super::transport::Transport;
use crate::aws::{self, Context, Login, domain, variable};
use crate::location::{Bucket, Provider, S3};
use crate::{Error, Location, Result};

/// A few seconds in all. Callers repeat a failed call, and their users should learn the cause soon.
const RETRIES: RetryConfig = RetryConfig {
    backoff: BackoffConfig {
        init_backoff: Duration::from_millis(100),
        max_backoff: Duration::from_secs(2),
        base: 3.0,
    },
    max_retries: 5,
    retry_timeout: Duration::from_secs(180),
};

/// The library signs only headers that are set for a whole client. These share their connections and credentials.
pub struct Clients {
    pub usual: Arc<dyn Client>,
    /// Without the encryption headers, which the library would add although AbortMultipartUpload does not define them.
    pub aborting: Arc<dyn Client>,
    /// With a vendor's header that forbids overwriting.
    pub creating: Option<Arc<dyn Client>>,
}

impl Clients {
    fn new(client: impl Client) -> Clients {
        let client = Arc::new(client);
        Clients { usual: client.clone(), aborting: client, creating: None }
    }

    fn of_s3(mut builder: AmazonS3Builder, s3: &S3) -> object_store::Result<Clients> {
        let mut clients = Clients::new(builder.clone().build()?);
        if let Some(key_id) = &s3.sse_kms_key_id {
            builder = builder.with_config("aws_sse_kms_key_id".parse()?, key_id);
        }
        if let Some(algorithm) = &s3.sse_algorithm {
            builder = builder.with_config("aws_server_side_encryption".parse()?, algorithm);
            clients.usual = Arc::new(builder.clone().build()?);
        }
        if let Some(name) = s3.forbid_overwrite_header {
            let mut headers = HeaderMap::new();
            headers.insert(name, HeaderValue::from_static("true"));
            let options = ClientOptions::new().with_default_headers(headers);
            clients.creating = Some(Arc::new(builder.with_client_options(options).build()?));
        }
        Ok(clients)
    }
}

pub fn clients(location: &Location, bucket: &Bucket) -> Result<Clients> {
    let transport = Transport::new(location, bucket)?;
    let endpoint = bucket.endpoint.as_ref().map(|url| url.as_str().trim_end_matches('/'));
    // The library's message can quote the credential that it cannot parse.
    let invalid = |one: &str, other: &str| {
        Error::Refused(format!(
            "the credentials for {location} cannot be read or are malformed. Check {} or {}, or without them the environment's credentials.",
            location.name(one),
            location.name(other)
        ))
    };
    match &bucket.provider {
        Provider::S3(s3) => {
            let builder =
                s3_builder(location, bucket, s3, endpoint).with_retry(RETRIES).with_http_connector(transport);
            Clients::of_s3(builder, s3).map_err(|_| invalid("access.key.id", "secret.access.key"))
        }
        Provider::Google { credentials_file, credentials_json } => {
            let mut builder = match (credentials_file, credentials_json) {
                (Some(path), _) => GoogleCloudStorageBuilder::new().with_service_account_path(path),
                (_, Some(json)) => GoogleCloudStorageBuilder::new().with_service_account_key(json),
                _ => GoogleCloudStorageBuilder::from_env(),
            };
            if let Some(endpoint) = endpoint {
                builder = builder.with_base_url(endpoint);
            }
            // Batches belong to another API, which private endpoints and emulators may lack.
            let builder = builder.with_disable_bulk_delete(true).with_bucket_name(&bucket.name);
            let built = builder.with_retry(RETRIES).with_http_connector(transport).build();
            Ok(Clients::new(built.map_err(|_| invalid("gcs.credentials.file", "gcs.credentials.json"))?))
        }
        Provider::Azure { account, key, sas_token } => {
            let mut builder = match (key, sas_token) {
                (Some(key), _) => MicrosoftAzureBuilder::new().with_access_key(key),
                (_, Some(token)) => MicrosoftAzureBuilder::new().with_config(AzureConfigKey::SasKey, token),
                _ => MicrosoftAzureBuilder::from_env(),
            };
            if let Some(endpoint) = endpoint {
                builder = builder.with_endpoint(endpoint.to_owned());
            }
            let builder = builder.with_account(account).with_container_name(&bucket.name);
            let built = builder.with_retry(RETRIES).with_http_connector(transport).build();
            Ok(Clients::new(built.map_err(|_| invalid("azure.account.key", "azure.sas.token"))?))
        }
    }
}

fn s3_builder(location: &Location, bucket: &Bucket, s3: &S3, endpoint: Option<&str>) -> AmazonS3Builder {
    let region =
        s3.region.clone().or_else(|| variable("AWS_REGION")).or_else(|| variable("AWS_DEFAULT_REGION"));
    let region = region.unwrap_or_else(|| "us-east-1".to_owned());
    let mut endpoint =
        endpoint.map_or_else(|| format!("https://s3.{region}.{}", domain(&region)), str::to_owned);
    if !s3.is_path_style {
        endpoint = endpoint.replacen("://", &format!("://{}.", bucket.name), 1);
    }
    let key_settings =
        format!("{} and {}", location.name("access.key.id"), location.name("secret.access.key"));
    let context = Context { region: region.clone(), key_settings, proxy: bucket.proxy.clone() };
    let login = aws::Provider::new(Login::new(s3.source.clone(), context));
    let mut builder = AmazonS3Builder::new().with_credentials(Arc::new(login));
    if let Some(checksum) = s3.checksum {
        builder = builder.with_checksum_algorithm(checksum);
    }
    builder
        .with_bucket_name(&bucket.name)
        .with_region(region)
        .with_endpoint(endpoint)
        .with_virtual_hosted_style_request(!s3.is_path_style)
        // SHA-256 of each body would cost more than all the rest of an upload.
        .with_unsigned_payload(true)
}
