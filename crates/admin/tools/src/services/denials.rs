//! The advice for a user whom the registry or Connect does not let in.

use cluster_jobs::permissions::{Resource, for_user};

use super::Service;
use crate::profiles;

const LOGIN_KEY: &str = "basic.auth.user.info";

pub fn login_advice(service: Service) -> String {
    let advice = format!("Set {}=USER:PASSWORD in the profile or file.", service.key(LOGIN_KEY));
    let Some(name) = profiles::current() else { return advice };
    format!(
        "{advice} To use your password for the brokers, run 'barnabas profiles set {name} --share-login'."
    )
}

/// Whether the reason is a login or a permission, so that another address would not help.
pub fn is_about_access(reason: &str) -> bool {
    reason.contains(LOGIN_KEY) || reason.contains("responds with 403")
}

/// Adds the remedy to the text of a response with this HTTP status.
pub fn explain(service: Service, status: u16, text: String) -> String {
    let advice = match status {
        401 => login_advice(service),
        403 => {
            grant(&text).unwrap_or_else(|| format!("Ask the operator of the {} for access.", service.title()))
        }
        _ => return text,
    };
    format!("{}. {advice}", text.trim_end_matches('.'))
}

/// Barnabas' services follow the cluster's ACLs, and name the principal and the right.
fn grant(text: &str) -> Option<String> {
    let (start, right) = text.split_once(" needs the right ")?;
    let needs = if let Some(topics) = right.strip_prefix("to write to the topic ") {
        let scope = if topics.contains(" or ") { "" } else { "That right allows changes to all subjects. " };
        format!("{scope}{}", Resource::Topic.needs(&["Write"], topics.split(' ').next()))
    } else if let Some((operation @ ("Delete" | "AlterConfigs"), topics)) = right.split_once(" on the topic ")
    {
        Resource::Topic.needs(&[operation], topics.split(',').next())
    } else {
        let named = right.split_once(" on the cluster")?.0.replace('_', "");
        let operation = ["Describe", "DescribeConfigs", "Alter"]
            .into_iter()
            .find(|name| name.eq_ignore_ascii_case(&named))?;
        Resource::Cluster.needs(&[operation], None)
    };
    Some(for_user(&needs, start.split_once(": ")?.1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_cannot_put_shell_code_into_a_grant() {
        let advice = grant("403: a;b needs the right to write to the topic $(c)").unwrap();
        assert!(advice.ends_with("allow USER --operation Write --topic NAME"), "{advice}");
        assert_eq!(grant("403: a needs the right Alter;b on the cluster"), None);
    }
}
