//! An operator who asks for leader elections during the faults, in half of the clusters. `invariants/elections` checks
//! the answers. An unclean election may lose records, so it is only for topics that a crash may cost records anyway.
//! In runs with periodic elections, the operator allows unclean elections in the topic instead of asking for one.

use metadata::image::{ConfigResource, MetadataImage, NO_LEADER};
use platform::Random;
use protocol::messages::elect_leaders_request::TopicPartitions;
use protocol::messages::{ElectLeadersRequest, ElectLeadersResponse};
use protocol::{ApiKey, ErrorCode, Request, Response};
use types::{TopicIdPartition, Uuid};

use super::cluster_drills::requests::set_config;
use super::controller_link::ControllerLink;
use super::{CONTROLLERS, Program};
use crate::commands::{ClientContext, Reply};
use crate::invariants::balancing::is_in_maintenance;
use crate::invariants::elections::{self, Election, Kind};
use crate::invariants::liveness::Progress;
use crate::invariants::periodic_elections::{UNCLEAN_ELECTION_ENABLE, allows_unclean_election};
use crate::model::{Model, Stage};
use crate::world::{Client, SECOND, World, WorldEvent};

const NAME: &str = "the elector";

#[derive(Default)]
struct Elector {
    link: ControllerLink<Subject>,
}

enum Subject {
    Election(Election),
    /// Preferred elections in all partitions. The answer is checked for one of them.
    AllPartitions(Election),
    Config,
}

pub fn add_client(world: &mut World, seed: u64) {
    let mut random = Random::new(seed ^ 0xe1ec_7040_0000_0000);
    if world.model.is_cluster && random.one_in(2) {
        world.schedule(3 * SECOND, WorldEvent::Wake { client: world.clients.len(), token: 0 });
        world.clients.push(Client { program: Box::<Elector>::default(), link: None, random, token: 0 });
    }
}

fn may_lose_records(model: &Model, id: &TopicIdPartition) -> bool {
    let Some(topic) = model.topic(id.topic_id) else { return false };
    // The request names the topic, so a reused name could hit another one.
    !model.is_lossless && topic.stage == Stage::Live && !topic.settings.flushed && !topic.is_reused
}

/// Prefers a partition without a leader that has a replica to elect.
fn draw(api: &mut ClientContext<'_>, image: &MetadataImage) -> Option<Election> {
    let accepts_hopeless = api.random.one_in(8);
    for (topic, index, partition) in image.topics.partitions() {
        let id = TopicIdPartition { topic_id: topic.id, partition: index };
        if partition.leader == NO_LEADER
            && may_lose_records(api.model, &id)
            && !allows_unclean_election(image, &topic.name)
            && (accepts_hopeless || elections::has_available_replica(image, partition))
        {
            return Some(Election { id, kind: Kind::Unclean });
        }
    }
    let (_, id) = api.choose_partition()?;
    Some(Election { id, kind: Kind::Preferred })
}

/// Whether a reassignment in the topic may be cancelled at any time. Where unclean elections are allowed, that can put a
/// replica in sync that lacks committed records. The operator of an added broker depends on cancellations.
fn may_be_cancelled(model: &Model, topic_id: Uuid) -> bool {
    let mut partitions = model.partitions.iter().filter(|(id, _)| id.topic_id == topic_id);
    model.added_broker.is_some()
        || partitions.any(|(id, partition)| partition.is_reassigning() || model.reassignments.is_pending(id))
}

/// The request that leaves the unclean elections of a topic to the controller. `None` if the operator has to ask for one.
pub(super) fn allow_unclean_elections(
    api: &mut ClientContext<'_>,
    topic_id: Uuid,
    topic: &str,
) -> Option<Request> {
    if !api.model.periodic_elections.is_used || may_be_cancelled(api.model, topic_id) {
        return None;
    }
    api.log_line(|| format!("allows unclean elections in {topic}"));
    api.model.survival.give_up_topic(topic_id);
    Some(set_config(ConfigResource::TOPIC, topic, UNCLEAN_ELECTION_ENABLE, "true").into())
}

/// The result of one partition in the answer for all. That answer leaves out the partitions that need no election.
fn error_among_all(
    image: &MetadataImage,
    id: TopicIdPartition,
    response: &ElectLeadersResponse,
) -> ErrorCode {
    let name = image.topics.by_id(id.topic_id).map(|topic| &topic.name);
    let topics = response.replica_election_results.iter().filter(|result| Some(&result.topic) == name);
    let result =
        topics.flat_map(|topic| &topic.partition_result).find(|one| one.partition_id == id.partition);
    result.map_or(ErrorCode::ElectionNotNeeded, |result| result.error_code.into())
}

impl Elector {
    /// Returns `None` if there is no partition to ask for.
    fn ask(&mut self, api: &mut ClientContext<'_>) -> Option<()> {
        let (_, image) = api.model.newest_image.clone()?;
        let election = draw(api, &image)?;
        let topic = image.topics.by_id(election.id.topic_id)?.name.clone();
        if election.kind == Kind::Unclean {
            if let Some(request) = allow_unclean_elections(api, election.id.topic_id, &topic) {
                self.link.send(api, 1, request, Subject::Config);
                return Some(());
            }
            api.model.survival.give_up(election.id);
        }
        api.log_line(|| format!("asks for {election:?}"));
        let is_for_all = election.kind == Kind::Preferred && api.random.one_in(12);
        let named = vec![TopicPartitions { topic, partitions: vec![election.id.partition] }];
        let request = ElectLeadersRequest {
            election_type: election.kind as i8,
            topic_partitions: (!is_for_all).then_some(named),
            timeout_ms: 10_000,
        };
        let version = api.version(ApiKey::ElectLeaders, 1, i16::MAX);
        let subject = if is_for_all { Subject::AllPartitions(election) } else { Subject::Election(election) };
        self.link.send(api, version, request.into(), subject);
        Some(())
    }
}

impl Program for Elector {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if !api.model.faults_ended && self.ask(api).is_none() {
            api.wake_in_about(150_000);
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        api.wake_in_about(150_000);
        let Some((asked, error)) = self.link.on_reply(api, &reply, NAME) else { return };
        let (election, error) = match (asked.subject, &reply.response) {
            (Subject::Election(election), _) => (election, error),
            (Subject::AllPartitions(election), Response::ElectLeaders(response))
                if response.error_code == 0 =>
            {
                (election, error_among_all(&asked.image, election.id, response))
            }
            (Subject::Config, _) if error == ErrorCode::None => {
                return api.coverage.count("transition", "unclean elections allowed");
            }
            _ => return,
        };
        if error == ErrorCode::None {
            api.coverage.count("transition", format!("{:?} election", election.kind));
        }
        let (_, after) = api.model.newest_image.as_ref().expect("the request was made from an image");
        let preferred =
            after.topics.partition(election.id.topic_id, election.id.partition).map(|one| one.replicas[0]);
        let is_demoted =
            preferred.is_some_and(|id| api.model.sick_nodes.was_demoted_since(id, reply.sent_at));
        let is_unreachable = preferred.is_some_and(|id| api.model.was_unreachable_since(id, reply.sent_at));
        let is_resting =
            preferred.is_some_and(|id| is_in_maintenance(&asked.image, id) || is_in_maintenance(after, id));
        if error == ErrorCode::PreferredLeaderNotAvailable && (is_demoted || is_resting || is_unreachable) {
            return;
        }
        let found = election.check([&*asked.image, &**after], api.now - reply.sent_at, error);
        api.model.violations.extend(found.err());
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.link.on_closed(api);
        api.wake_in_about(50_000);
    }

    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn listener(&self) -> u16 {
        CONTROLLERS
    }

    fn name(&self) -> &'static str {
        "elector"
    }
}
