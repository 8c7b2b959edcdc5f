//! Reads and changes the quotas of users, client ids and IP addresses. The controller checks their values.

use client::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use client::messages::{
    AlterClientQuotasRequest, DescribeClientQuotasRequest, describe_client_quotas_response,
};
use client::{Admin, Error};

pub async fn all(admin: &Admin) -> Result<Vec<describe_client_quotas_response::EntryData>, Error> {
    let response = admin.call(&DescribeClientQuotasRequest { components: Vec::new(), strict: false }).await?;
    Error::check(response.error_code, response.error_message.as_ref())?;
    Ok(response.entries.unwrap_or_default())
}

/// `entity` has types with names, where `None` is the default. A limit of `None` is removed.
pub async fn alter(
    admin: &Admin,
    entity: Vec<(&str, Option<&str>)>,
    limits: Vec<(&str, Option<f64>)>,
    validate_only: bool,
) -> Result<(), Error> {
    if limits.iter().any(|(_, limit)| limit.is_some()) {
        crate::access_rules::check_quota(&entity)?;
    }
    let mut entry = EntryData::default();
    for (kind, name) in entity {
        entry.entity.push(EntityData { entity_type: kind.into(), entity_name: name.map(Into::into) });
    }
    for (key, limit) in limits {
        entry.ops.push(OpData { key: key.into(), value: limit.unwrap_or_default(), remove: limit.is_none() });
    }
    let response = admin.call(&AlterClientQuotasRequest { entries: vec![entry], validate_only }).await?;
    response.entries.iter().try_for_each(|entry| Error::check(entry.error_code, entry.error_message.as_ref()))
}
