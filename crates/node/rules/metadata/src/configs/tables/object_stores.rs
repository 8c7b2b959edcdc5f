//! Broker configs that name an object store. Crate `object-stores` reads them, under any prefix.

use crate::configs::definition::*;

/// The rows for one store. `$purpose` describes its URL.
macro_rules! store_rows {
    ($prefix:literal, $purpose:literal) => {
        &[
            string(concat!($prefix, "access.key.id"), NULL)
                .doc("The access key for S3. Without it, the node uses the environment's AWS credentials or its role."),
            password(concat!($prefix, "azure.account.key"), NULL)
                .doc("The key of the Azure storage account. Without it or a SAS token, the node uses its identity."),
            string(concat!($prefix, "azure.account.name"), NULL).doc("The Azure storage account of the container."),
            password(concat!($prefix, "azure.sas.token"), NULL).doc("A shared access signature for the Azure container."),
            string(concat!($prefix, "ca.file"), NULL)
                .doc("A PEM file with the certificate authorities to trust for the store, instead of the system's. \
                      AWS's token service is always checked against the system's."),
            string(concat!($prefix, "checksum"), NULL)
                .doc("The checksum of uploads to S3: crc64nvme, sha256 or none. By default none with TLS, else crc64nvme. \
                      A bucket with Object Lock demands one."),
            string(concat!($prefix, "conditional.writes"), NULL)
                .doc("How an S3 server is told not to overwrite an object: standard (If-None-Match), oss \
                      (x-oss-forbid-overwrite) or cos (x-cos-forbid-overwrite). The default is oss below aliyuncs.com, cos \
                      below myqcloud.com, and otherwise standard. Only backups need it."),
            string(concat!($prefix, "endpoint"), NULL)
                .doc("The store's address if it is not the cloud's public one, such as http://minio:9000."),
            string(concat!($prefix, "gcs.credentials.file"), NULL)
                .doc("The key file of a Google service account. Without a key, the node uses Google's default credentials."),
            password(concat!($prefix, "gcs.credentials.json"), NULL).doc("The content of a Google key file."),
            boolean(concat!($prefix, "path.style.access"), NULL)
                .doc("Whether the S3 bucket stands in the path instead of the host's name. By default true with an endpoint."),
            password(concat!($prefix, "proxy.url"), NULL)
                .doc("An HTTP proxy that allows CONNECT, such as http://user:password@proxy:3128. Metadata services are \
                      reached directly."),
            string(concat!($prefix, "region"), NULL)
                .doc("The region of the S3 bucket. By default that of AWS_REGION, or us-east-1."),
            password(concat!($prefix, "secret.access.key"), NULL).doc("The secret of the access key for S3."),
            string(concat!($prefix, "sse.algorithm"), NULL)
                .doc("The encryption that uploads ask S3 for: AES256, aws:kms or aws:kms:dsse. By default the bucket decides."),
            string(concat!($prefix, "sse.kms.key.id"), NULL)
                .doc("The KMS key for aws:kms and aws:kms:dsse."),
            string(concat!($prefix, "url"), NULL).doc(concat!(
                $purpose,
                ": s3://bucket/path, gs://bucket/path, az://container/path or file:///directory."
            )),
        ]
    };
}

pub(crate) static REMOTE: &[Definition] =
    store_rows!("barnabas.remote.", "Turns tiered storage on, and names the place for its segments");
pub(crate) static BACKUP: &[Definition] =
    store_rows!("barnabas.backup.", "Turns continuous backups on, and names the place for them");
