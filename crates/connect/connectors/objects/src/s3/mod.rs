//! S3 as the store. A staged file is a multipart upload that is not completed, and a marker is replaced by a conditional
//! PUT. The sink never lists and never deletes, so it needs no permission for either.

mod bucket;
mod client;
mod settings;

use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};

use connect_api::{Error, Health, Result};
use http_client::http::Method;
use object_stores::aws::{Answer, Headers, Keys, Source};

pub use bucket::parse_proxy;
pub use client::retries;
pub use settings::{Encryption, Settings, Tagging};

use crate::store::{Finished, Staged, Store, Stored};
use client::{Call, Client};

const KEY_SETTINGS: &str = "aws.access.key.id and aws.secret.access.key";
/// The metadata of an object that holds its [`Staged::token`].
const TOKEN: &str = "x-amz-meta-barnabas-upload";

pub struct S3 {
    client: Client,
    /// For a new object: encryption and ACL.
    new_headers: Headers,
    /// For every request that reads or writes content: the customer's key.
    key_headers: Headers,
    tagging: Option<Tagging>,
    part_bytes: usize,
    lacks_conditions: AtomicBool,
    /// Ceph, and so DigitalOcean Spaces, sends an ETag in quotes but matches it only without them.
    needs_bare_etags: AtomicBool,
}

impl S3 {
    fn expect(&self, call: Call) -> Result<Answer> {
        let name = call.name;
        let answer = self.client.send(call)?;
        if answer.is_success() { Ok(answer) } else { Err(self.client.error(name, &answer)) }
    }

    fn put_marker(
        &self,
        marker: &str,
        condition: Option<(&'static str, String)>,
        body: &[u8],
    ) -> Result<Answer> {
        let mut call = Call { body, ..Call::new(Method::PUT, marker, &self.new_headers) };
        call.headers.extend(condition);
        self.client.send(call)
    }

    /// Replaces a marker on the condition that it is `old`.
    fn put_if_match(&self, marker: &str, old: &Stored, body: &[u8]) -> Result<Answer> {
        let put = |is_bare| {
            let etag = if is_bare { old.etag.trim_matches('"') } else { &old.etag };
            self.put_marker(marker, Some(("if-match", etag.to_owned())), body)
        };
        // A marker's content never comes back, so a refusal for the same content is about the form of the ETag.
        let is_refused_wrongly = |answer: &Answer| {
            Ok::<_, Error>(answer.status == 412 && self.read(marker)?.as_ref() == Some(old))
        };
        let is_bare = self.needs_bare_etags.load(Ordering::Relaxed);
        let answer = put(is_bare)?;
        if !is_refused_wrongly(&answer)? {
            return Ok(answer);
        }
        let answer = put(!is_bare)?;
        if is_refused_wrongly(&answer)? {
            return Err(Error::retriable(format_args!(
                "The S3 server refuses If-Match with the ETag that it gives for {marker}. If this lasts, set markers.enable=false."
            )));
        }
        if answer.is_success() {
            self.needs_bare_etags.store(!is_bare, Ordering::Relaxed);
        }
        Ok(answer)
    }

    fn begin_upload(&self, file: &Finished, token: &str) -> Result<String> {
        let call = |tags: Option<String>| {
            let mut call =
                Call { query: &[("uploads", "")], ..Call::new(Method::POST, &file.name, &self.new_headers) };
            call.headers.push((TOKEN, token.to_owned()));
            call.headers.extend(tags.map(|tags| ("x-amz-tagging", tags)));
            self.expect(call)
        };
        let answer = match (call(self.tagging.as_ref().map(|tagging| tagging.header(file))), &self.tagging) {
            (Err(error), Some(Tagging { is_required: false, .. })) if !error.is_retriable() => {
                let answer = call(None)?;
                self.client.warn("tags", format_args!("The sink writes files without their tags. {error}"));
                answer
            }
            (answer, _) => answer?,
        };
        answer.element("UploadId").filter(|id| !id.is_empty()).ok_or_else(|| incomplete(&file.name))
    }

    /// Whether the upload was completed earlier. The token tells it from an older object of the same name.
    fn is_published(&self, file: &Staged) -> Result<bool> {
        let Some(answer) = self.head(&file.name)? else { return Ok(false) };
        Ok(answer.header("content-length") == Some(&file.bytes.to_string())
            && file.token.as_deref().is_none_or(|token| answer.header(TOKEN) == Some(token)))
    }

    fn head(&self, name: &str) -> Result<Option<Answer>> {
        let answer = self.client.send(Call::new(Method::HEAD, name, &self.key_headers))?;
        match answer.status {
            200 => Ok(Some(answer)),
            // Without the permission to list, a missing object is 403.
            403 | 404 => Ok(None),
            _ => Err(self.client.error(name, &answer)),
        }
    }
}

/// The access key of a connector's config, if it has one.
pub fn keys(id: &str, secret: &str) -> Result<Option<Source>> {
    if id.is_empty() != secret.is_empty() {
        return Err(Error::config(format_args!("{KEY_SETTINGS} must be set together")));
    }
    Ok((!id.is_empty()).then(|| Source::Keys(Keys::new(id, secret, None))))
}

fn incomplete(name: &str) -> Error {
    Error::retriable(format_args!("The response for {name} is incomplete, or it is not from an S3 server."))
}

impl Store for S3 {
    fn read(&self, marker: &str) -> Result<Option<Stored>> {
        let get = || self.client.send(Call::new(Method::GET, marker, &self.key_headers));
        let mut answer = get()?;
        if answer.code() == "AccessDenied" {
            // Without the permission to list, a missing object is denied too. An empty marker removes the doubt.
            self.put_marker(marker, Some(("if-none-match", "*".to_owned())), &[])?;
            answer = get()?;
        }
        if answer.code() == "NoSuchKey" {
            return Ok(None);
        }
        if !answer.is_success() {
            return Err(self.client.error(marker, &answer));
        }
        let etag = answer.header("etag").ok_or_else(|| incomplete(marker))?.to_owned();
        Ok(Some(Stored { bytes: answer.body.into_bytes(), etag }))
    }

    fn replace(&self, marker: &str, expected: Option<&Stored>, bytes: &[u8]) -> Result<bool> {
        let has_conditions = !self.lacks_conditions.load(Ordering::Relaxed);
        let answer = match expected {
            _ if !has_conditions => self.put_marker(marker, None, bytes)?,
            Some(old) => self.put_if_match(marker, old, bytes)?,
            None => self.put_marker(marker, Some(("if-none-match", "*".to_owned())), bytes)?,
        };
        match answer.status {
            status if has_conditions && (status == 501 || answer.code() == "NotImplemented") => {
                self.client.warn(
                    "conditions",
                    "The S3 server has no conditional writes. Two tasks that commit one partition at the same moment can double records."
                );
                self.lacks_conditions.store(true, Ordering::Relaxed);
                self.replace(marker, expected, bytes)
            }
            _ if answer.status == 412 || answer.code() == "NoSuchKey" => Ok(false),
            _ if answer.is_success() => Ok(true),
            _ => Err(self.client.error(marker, &answer)),
        }
    }

    fn stage(&self, _: &str, file: &Finished) -> Result<Staged> {
        let token = format!("{:032x}", u128::from_le_bytes(crate::format::random()?));
        let id = self.begin_upload(file, &token)?;
        let staged = Staged { name: file.name.clone(), id, token: Some(token), ..Staged::default() };
        let mut upload = Upload { s3: self, staged, part: Vec::new(), failure: None };
        let written = file.body.write_to(&mut upload).map_err(Error::from);
        match upload.failure.take().map_or(written, Err).and_then(|()| upload.send_part()) {
            Ok(()) => Ok(upload.staged),
            Err(error) => {
                self.discard(&upload.staged);
                Err(error)
            }
        }
    }

    fn publish(&self, file: &Staged) -> Result<bool> {
        let part = |(etag, number): (&String, u32)| {
            let etag = etag.replace('&', "&amp;").replace('<', "&lt;");
            format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>")
        };
        let parts: String = file.parts.iter().zip(1..).map(part).collect();
        let body = format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>");
        let call = Call::new(Method::POST, &file.name, &self.key_headers);
        let answer =
            self.client.send(Call { query: &[("uploadId", &file.id)], body: body.as_bytes(), ..call })?;
        match &*answer.code() {
            "NoSuchUpload" => self.is_published(file),
            "InvalidPart" => {
                // The server has lost a part. The upload must not appear later, after its records are written again.
                self.discard(file);
                self.is_published(file)
            }
            _ if !answer.is_success() => Err(self.client.error(&file.name, &answer)),
            // S3 sends the status first, and the result when it has one.
            _ if !answer.body.contains("CompleteMultipartUploadResult") => Err(incomplete(&file.name)),
            _ => Ok(true),
        }
    }

    fn has(&self, name: &str) -> Result<bool> {
        Ok(self.head(name)?.is_some())
    }

    fn discard(&self, file: &Staged) {
        let call = Call::new(Method::DELETE, &file.name, &Headers::new());
        drop(self.client.send(Call { query: &[("uploadId", &file.id)], ..call }));
    }

    /// An upload needs the permission to write, and is invisible until it is completed.
    fn test_connection(&self, name: &str) -> Result<Option<String>> {
        let call = Call { query: &[("uploads", "")], ..Call::new(Method::POST, name, &self.new_headers) };
        let answer = self.client.send_once(call)?;
        if !answer.is_success() {
            return Err(self.client.error(name, &answer));
        }
        let id = answer.element("UploadId").filter(|id| !id.is_empty()).ok_or_else(|| incomplete(name))?;
        self.discard(&Staged { name: name.to_owned(), id, ..Staged::default() });
        Ok(Some(format!(
            "S3 accepts an upload to the bucket {}. The test has written no file.",
            self.client.bucket.name
        )))
    }

    fn report_to(&self, health: &Health) {
        self.client.health.get_or_init(|| health.clone());
        for warning in &self.client.http.warnings {
            health.note(warning);
        }
    }

    fn interrupt(&self) {
        self.client.is_interrupted.store(true, Ordering::Relaxed);
    }
}

/// Cuts a stream into parts. The last part stays for `send_part`, so that it is empty only if the file is.
struct Upload<'a> {
    s3: &'a S3,
    staged: Staged,
    part: Vec<u8>,
    failure: Option<Error>,
}

impl Upload<'_> {
    fn send_part(&mut self) -> Result<()> {
        let number = (self.staged.parts.len() + 1).to_string();
        let query = [("partNumber", &*number), ("uploadId", &self.staged.id)];
        let call = Call::new(Method::PUT, &self.staged.name, &self.s3.key_headers);
        let answer = self.s3.expect(Call { query: &query, body: &self.part, ..call })?;
        self.staged
            .parts
            .push(answer.header("etag").ok_or_else(|| incomplete(&self.staged.name))?.to_owned());
        self.staged.bytes += self.part.len() as u64;
        self.part.clear();
        Ok(())
    }
}

impl Write for Upload<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.failure.is_none() && self.part.len() == self.s3.part_bytes && !bytes.is_empty() {
            self.failure = self.send_part().err();
        }
        if self.failure.is_some() {
            return Err(io::ErrorKind::Other.into());
        }
        self.part.write(&bytes[..bytes.len().min(self.s3.part_bytes - self.part.len())])
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
