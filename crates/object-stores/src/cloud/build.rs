//! Sets up the client of each provider. Credentials in the settings win over those of the environment.

use std::sync::Arc;
use std::time::Duration;

use object_store::aws::AmazonS3Builder;
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::{BackoffConfig, RetryConfig};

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

pub fn client(location: &Location, bucket: &Bucket) -> Result<Arc<dyn Client>> {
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
            Ok(Arc::new(builder.build().map_err(|_| invalid("access.key.id", "secret.access.key"))?))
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
            Ok(Arc::new(built.map_err(|_| invalid("gcs.credentials.file", "gcs.credentials.json"))?))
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
            Ok(Arc::new(built.map_err(|_| invalid("azure.account.key", "azure.sas.token"))?))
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
