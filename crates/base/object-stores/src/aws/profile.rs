//! AWS's files `credentials` and `config`: profiles with keys, or with a role and the profile that may assume it.

use std::collections::BTreeMap;
use std::io::ErrorKind;

use super::{Keys, Role, Source, variable};
use crate::{Error, Result};

/// The values by profile and key.
#[derive(Default)]
pub struct Profiles(BTreeMap<String, BTreeMap<String, String>>);

/// The source of the chosen profile, or else of the process's, if it has one.
pub fn load(chosen: Option<String>) -> Result<Option<Source>> {
    let mut profiles = Profiles::default();
    for (name, file) in [("AWS_CONFIG_FILE", "config"), ("AWS_SHARED_CREDENTIALS_FILE", "credentials")] {
        let Some(path) = variable(name).or_else(|| Some(format!("{}/.aws/{file}", variable("HOME")?))) else {
            continue;
        };
        match std::fs::read(&path) {
            Ok(bytes) => profiles.read(&String::from_utf8_lossy(&bytes)),
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) => {}
            Err(error) => return Err(Error::Refused(format!("Cannot read {path}: {error}"))),
        }
    }
    match chosen.or_else(|| variable("AWS_PROFILE")) {
        Some(name) => profiles.required(&name, 0).map(Some),
        None => profiles.source("default", 0),
    }
}

impl Profiles {
    pub fn read(&mut self, text: &str) {
        let mut profile = String::new();
        for line in text.trim_start_matches('\u{feff}').lines().map(str::trim) {
            if let Some((name, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
                name.strip_prefix("profile ").unwrap_or(name).trim().clone_into(&mut profile);
            } else if let Some((key, value)) = line.split_once('=').filter(|_| !line.starts_with(['#', ';']))
            {
                let value = value.split(" #").next().unwrap_or(value).trim();
                self.0
                    .entry(profile.clone())
                    .or_default()
                    .insert(key.trim().to_lowercase(), value.to_owned());
            }
        }
    }

    pub fn required(&self, name: &str, depth: usize) -> Result<Source> {
        self.source(name, depth)?
            .ok_or_else(|| Error::Refused(format!("The AWS profile {name} has neither keys nor a role.")))
    }

    fn source(&self, name: &str, depth: usize) -> Result<Option<Source>> {
        let get = |key: &str| self.0.get(name)?.get(key).map(String::as_str);
        let keys = get("aws_access_key_id")
            .zip(get("aws_secret_access_key"))
            .map(|(id, secret)| Source::Keys(Keys::new(id, secret, get("aws_session_token"))));
        let unusable = || {
            Error::Refused(format!(
                "The AWS profile {name} needs keys, or role_arn with source_profile or credential_source. Barnabas does not use SSO or credential_process."
            ))
        };
        let Some(arn) = get("role_arn").filter(|_| depth == 0 || keys.is_none()) else {
            let is_other = ["credential_process", "sso_session", "sso_start_url"]
                .into_iter()
                .any(|key| get(key).is_some());
            return if keys.is_none() && is_other { Err(unusable()) } else { Ok(keys) };
        };
        let base = match (get("source_profile"), get("credential_source")) {
            (Some(other), _) if depth < 5 => self.required(other, depth + 1)?,
            (None, Some("Environment")) => Source::Environment,
            (None, Some("EcsContainer")) => Source::Container,
            (None, Some("Ec2InstanceMetadata")) => Source::Instance,
            _ => return Err(unusable()),
        };
        let (session, external_id) = (get("role_session_name"), get("external_id"));
        Ok(Some(Source::Role(Box::new(Role::new(base, arn, session, external_id)))))
    }
}
