//! Names the permission that a denied job needs. A broker's error tells only the kind of resource, so the operation comes
//! from the table of jobs, and the name from the error or the request.

mod table;

use client::messages::DescribeClusterRequest;
use client::{AclOperation, Admin, Error, ErrorCode};

use table::{AUTO_CREATE, JOBS, Need, PRODUCE};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource {
    Topic,
    Group,
    Cluster,
    TransactionalId,
}

impl Resource {
    pub fn denied_by(code: ErrorCode) -> Option<Resource> {
        match code {
            ErrorCode::TopicAuthorizationFailed => Some(Resource::Topic),
            ErrorCode::GroupAuthorizationFailed => Some(Resource::Group),
            ErrorCode::ClusterAuthorizationFailed => Some(Resource::Cluster),
            ErrorCode::TransactionalIdAuthorizationFailed => Some(Resource::TransactionalId),
            _ => None,
        }
    }

    /// Says that operations on this resource are needed, and how to grant them.
    pub fn needs(self, operations: &[&str], name: Option<&str>) -> String {
        let noun = match self {
            Resource::Topic => "topic",
            Resource::Group => "group",
            Resource::Cluster => "cluster",
            Resource::TransactionalId => "transactional id",
        };
        let flag = noun.replace(' ', "-");
        let (resource, argument) = match name.filter(|name| is_plain(name)) {
            _ if self == Resource::Cluster => (noun.to_owned(), flag),
            Some(name) => (format!("{noun} {name}"), format!("{flag} {name}")),
            None => (noun.to_owned(), format!("{flag} NAME")),
        };
        format!(
            "This needs the permission {} on the {resource}. To grant it: barnabas acls allow USER --operation {} --{argument}",
            operations.join(" and "),
            operations.join(" --operation ")
        )
    }
}

/// Whether advice may hold this name. An administrator may paste the command into a shell, and a pattern is no name.
pub fn is_plain(name: &str) -> bool {
    (1..250).contains(&name.len())
        && !name.starts_with('-')
        && name.chars().all(|c| c.is_ascii_alphanumeric() || "._-@".contains(c))
}

/// Puts the user's name into the grant command in `text`.
pub fn for_user(text: &str, principal: &str) -> String {
    let name = principal.strip_prefix("User:").unwrap_or(principal);
    if is_plain(name) {
        text.replace("acls allow USER ", &format!("acls allow {name} "))
    } else {
        text.to_owned()
    }
}

/// Whether Kafka's set of authorized operations has this one. `None` if the broker does not tell.
pub fn allows(operations: i32, operation: AclOperation) -> Option<bool> {
    (operations >= 0).then_some(operations & (1 << operation as i8) != 0)
}

/// Like [`allows`], for an operation on the cluster.
pub async fn may(admin: &Admin, operation: AclOperation) -> Result<Option<bool>, Error> {
    let request =
        DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() };
    Ok(allows(admin.call(&request).await?.cluster_authorized_operations, operation))
}

/// What a command or an HTTP request needs, and the resources that it names.
#[derive(Debug, Default)]
pub struct Needs<'a> {
    needs: Vec<Need>,
    pub topic: Option<&'a str>,
    pub group: Option<&'a str>,
    pub transactional_id: Option<&'a str>,
}

impl<'a> Needs<'a> {
    pub fn of_producer() -> Needs<'a> {
        Needs { needs: PRODUCE.to_vec(), ..Needs::default() }
    }

    /// `None` for a job that the table lacks.
    pub fn of_command(tool: &str, arguments: &[String]) -> Option<Needs<'a>> {
        let has = |word: &str| arguments.iter().any(|argument| argument.split('=').next() == Some(word));
        let matches = |pattern: &&str| {
            let mut words = pattern.split(' ');
            words.next() == Some(tool)
                && words.all(|word| has(word.trim_start_matches('!')) != word.starts_with('!'))
        };
        let mut found: Option<Needs<'a>> = None;
        for (needs, ..) in JOBS.iter().filter(|(_, commands, _)| commands.iter().any(matches)) {
            found.get_or_insert_default().needs.extend_from_slice(needs);
        }
        found
    }

    pub fn of_route(method: &str, path: &'a str) -> Option<Needs<'a>> {
        let all = Vec::from_iter(path.split('/').skip(1));
        let segments = match &all[..] {
            ["api" | "v3", "clusters", _, rest @ ..] | ["kafka", "v3", "clusters", _, rest @ ..] => rest,
            all => all,
        };
        // REST v3 appends verbs, as in `configs:alter`.
        let words = Vec::from_iter(
            [method].into_iter().chain(segments.iter().filter_map(|segment| segment.split(':').next())),
        );
        let matches = |route: &str| {
            let mut given = words.iter();
            route.split([' ', '/']).all(|part| given.next().is_some_and(|word| part == "*" || part == *word))
        };
        let routes =
            JOBS.iter().flat_map(|(needs, _, routes)| routes.iter().map(move |route| (*route, *needs)));
        let (_, needs) = routes.filter(|(route, _)| matches(route)).max_by_key(|(route, _)| route.len())?;
        let (topic, group) = match *segments {
            ["topics", topic, ..] => (Some(topic), None),
            ["groups", group, "offsets", topic] => (Some(topic), Some(group)),
            ["groups" | "consumer-groups" | "consumers" | "queues" | "streams", group, ..] => {
                (None, Some(group))
            }
            _ => (None, None),
        };
        Some(Needs { needs: needs.to_vec(), topic, group, transactional_id: None })
    }

    /// `None` if the error is no denial, or names the permission itself.
    pub fn hint(&self, code: ErrorCode, message: &str) -> Option<String> {
        if message.contains("needs the permission") {
            return None;
        }
        let resource = match Resource::denied_by(code)? {
            // A producer gets its id only if it may write to some topic.
            Resource::Cluster if self.needs == PRODUCE => Resource::Topic,
            resource => resource,
        };
        let after = |start: &str| message.split_once(start).map(|(_, rest)| rest);
        let name = match resource {
            Resource::Topic => {
                after("access topics: [").and_then(|rest| rest.split([',', ']']).next()).or(self.topic)
            }
            Resource::Group => after("access group: ").or(self.group),
            _ => self.transactional_id,
        };
        let needs = self.needs.iter().filter(|need| need.1 == resource && **need != AUTO_CREATE);
        let mut operations = Vec::from_iter(needs.map(|(operation, _)| *operation));
        operations.sort_unstable();
        operations.dedup();
        if operations.is_empty() {
            operations.push("Describe");
        }
        let may_create = resource == Resource::Topic && self.needs.contains(&AUTO_CREATE);
        let creation = if may_create { "The topic must exist, unless you may Create it. " } else { "" };
        Some(format!("{creation}{}", resource.needs(&operations, name)))
    }

    /// The message, followed by the hint if there is one.
    pub fn explain(&self, code: ErrorCode, message: String) -> String {
        match self.hint(code, &message) {
            Some(hint) => format!("{}. {hint}", message.trim_end_matches('.')),
            None => message,
        }
    }
}

#[cfg(test)]
mod tests {
    use ErrorCode::{
        ClusterAuthorizationFailed as CLUSTER, GroupAuthorizationFailed as GROUP,
        TopicAuthorizationFailed as TOPIC,
    };

    use super::*;

    #[test]
    fn the_most_specific_route_applies() {
        for (method, path, code, grant) in [
            ("DELETE", "/kafka/v3/clusters/c/topics/a.b", TOPIC, "Delete --topic a.b"),
            (
                "DELETE",
                "/v3/clusters/c/topics/t/configs/k",
                TOPIC,
                "AlterConfigs --operation Describe --topic t",
            ),
            (
                "GET",
                "/v3/clusters/c/topics/t/configs",
                TOPIC,
                "Describe --operation DescribeConfigs --topic t",
            ),
            ("POST", "/v3/clusters/c/broker-configs:alter", CLUSTER, "AlterConfigs --cluster"),
            ("POST", "/topics/clusters", CLUSTER, "Write --topic clusters"),
            ("GET", "/consumers/g/instances/i/records", GROUP, "Read --group g"),
            ("GET", "/api/clusters/c/groups/$(reboot)", GROUP, "Describe --group NAME"),
            ("GET", "/api/clusters/c/groups/*", GROUP, "Describe --group NAME"),
        ] {
            let hint = Needs::of_route(method, path).unwrap().hint(code, "").unwrap();
            assert!(hint.ends_with(&format!("USER --operation {grant}")), "{method} {path}: {hint}");
        }
    }
}
