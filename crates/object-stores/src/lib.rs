//! Object stores: S3, Google Cloud Storage, Azure Blob Storage and directories, on the shared HTTP client.

pub use object_store;
