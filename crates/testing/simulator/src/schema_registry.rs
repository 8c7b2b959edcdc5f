//! The schema registry of the seeds from one million on, and their topic that validates schemas. Lower seeds have
//! neither. While there are faults, the registry is often slow, and sometimes fails.

use actor::schemas::{SchemaAnswer, SchemaId, SchemaQuestion};
use platform::{FileSystem, Random};
use records::Batches;

use crate::clients::SchemaProducer;
use crate::invariants::schema_ids::TOPIC;
use crate::world::{Client, MachineIndex, NodeEvent, SECOND, World, WorldEvent};

const FIRST_SEED: u64 = 1_000_000;

pub fn exists(seed: u64) -> bool {
    seed >= FIRST_SEED
}

pub fn add_clients(world: &mut World, seed: u64) {
    if !exists(seed) {
        return;
    }
    world.model.schema_ids.has_registry = true;
    let mut random = Random::new(seed ^ 0x05c4_5eed_0000_0000);
    for producer in [SchemaProducer::valid(0), SchemaProducer::valid(1), SchemaProducer::invalid()] {
        let client = world.clients.len();
        world.clients.push(Client {
            program: Box::new(producer),
            link: None,
            random: random.fork(),
            token: 0,
        });
        world.schedule(300_000 + random.below(SECOND), WorldEvent::Wake { client, token: 0 });
    }
}

impl World {
    /// Answers with what the registry has now, which may be outdated when the answer arrives.
    pub fn check_schema(&mut self, machine: MachineIndex, actor: usize, question: SchemaQuestion) {
        let random = &mut self.draws.extra;
        let (kind, takes_max) = match if self.model.faults_ended { u64::MAX } else { random.below(100) } {
            0 => ("later than a batch waits", 2 * SECOND),
            1..10 => ("failed", 100_000),
            10..30 => ("slow", 300_000),
            _ => ("quick", 3000),
        };
        let takes = 1 + random.below(takes_max) + if takes_max > SECOND { 5 * SECOND } else { 0 };
        let answer = match question.id {
            _ if kind == "failed" => SchemaAnswer::Unavailable("it is down".to_owned()),
            SchemaId::Number(id) if self.model.schema_ids.is_registered(id) => SchemaAnswer::Registered,
            id => SchemaAnswer::Refused(format!("schema {id} is not registered")),
        };
        self.coverage.count("schema registry", kind);
        self.schedule_in_node(takes, machine, actor, NodeEvent::SchemaChecked(Box::new((question, answer))));
    }

    /// Checks the files of this machine's replica of the topic, if it has one.
    pub fn check_validated_log(&mut self, machine: MachineIndex) {
        let Some(id) = self.model.schema_ids.partition else { return };
        let Some(node) = self.machines[machine].node.as_ref().filter(|node| !node.disk_failed) else {
            return;
        };
        let mut statuses = node.shards.iter().flat_map(|shard| shard.replica_statuses());
        let Some(status) = statuses.find(|status| status.id == id && !status.has_uncertain_offset) else {
            return;
        };
        let segments = self.segments_of(machine, &id, &format!("{TOPIC}-0")).unwrap_or_default();
        let read = segments.iter().map(|segment| self.files(machine).read(&segment.path));
        let Ok(contents) = read.collect::<Result<Vec<_>, _>>() else { return };
        let batches = contents.iter().flat_map(|bytes| Batches::new(bytes).flatten());
        let found = self.model.schema_ids.check(batches, status.is_leader);
        self.model.violations.extend(found.err().map(|text| format!("{TOPIC} on node {machine}: {text}")));
        self.coverage.count("schema registry", "log checked");
    }
}
