//! An operator who asks for leader elections during the faults, in half of the clusters. `invariants/elections` checks
//! the answers. An unclean election may lose records, so it is only for topics that a crash may cost records anyway.

use metadata::image::{MetadataImage, NO_LEADER};
use platform::Random;
use protocol::messages::ElectLeadersRequest;
use protocol::messages::elect_leaders_request::TopicPartitions;
use protocol::{ApiKey, ErrorCode};
use types::TopicIdPartition;

use super::controller_link::ControllerLink;
use super::{CONTROLLERS, Program};
use crate::commands::{ClientContext, Reply};
use crate::invariants::elections::{self, Election, Kind};
use crate::invariants::liveness::Progress;
use crate::model::{Model, Stage};
use crate::world::{Client, SECOND, World, WorldEvent};

const NAME: &str = "the elector";

#[derive(Default)]
struct Elector {
    link: ControllerLink<Election>,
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
            && (accepts_hopeless || elections::has_available_replica(image, partition))
        {
            return Some(Election { id, kind: Kind::Unclean });
        }
    }
    let (_, id) = api.choose_partition()?;
    Some(Election { id, kind: Kind::Preferred })
}

impl Elector {
    /// Returns `None` if there is no partition to ask for.
    fn ask(&mut self, api: &mut ClientContext<'_>) -> Option<()> {
        let (_, image) = api.model.newest_image.clone()?;
        let election = draw(api, &image)?;
        let topic = image.topics.by_id(election.id.topic_id)?.name.clone();
        if election.kind == Kind::Unclean {
            api.model.survival.give_up(election.id);
        }
        api.log_line(|| format!("asks for {election:?}"));
        let request = ElectLeadersRequest {
            election_type: election.kind as i8,
            topic_partitions: Some(vec![TopicPartitions { topic, partitions: vec![election.id.partition] }]),
            timeout_ms: 10_000,
        };
        let version = api.version(ApiKey::ElectLeaders, 1, i16::MAX);
        self.link.send(api, version, request.into(), election);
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
        let election = asked.subject;
        if error == ErrorCode::None {
            api.coverage.count("transition", format!("{:?} election", election.kind));
        }
        let (_, after) = api.model.newest_image.as_ref().expect("the request was made from an image");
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
