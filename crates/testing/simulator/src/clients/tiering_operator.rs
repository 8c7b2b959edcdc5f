//! An operator who turns tiered storage on for existing topics, pauses and resumes their uploads, and turns it off for
//! those that may lose old records.

use protocol::messages::IncrementalAlterConfigsRequest;
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::{ApiKey, ErrorCode, Response, Str};

use metadata::image::ConfigResource;

use super::Program;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::tiered::setup::local_retention;

const PAUSE_US: u64 = 700_000;

#[derive(Default)]
pub struct TieringOperator {
    change: &'static str,
}

impl TieringOperator {
    fn draw_change(&mut self, api: &mut ClientContext<'_>) -> Option<AlterConfigsResource> {
        let live = api.model.live_topics();
        let topic = &api.model.topics[*live.get(api.random.below(live.len() as u64) as usize)?];
        // A late request could hit the next topic of the name.
        if topic.is_reused {
            return None;
        }
        let copies = api.model.tiered.topics.get(&topic.id).is_some_and(|tiered| tiered.copies);
        let is_enabled;
        let is_paused;
        (self.change, is_enabled, is_paused) = match api.random.below(6) {
            0..3 if !copies => ("on", true, false),
            0 => ("paused", true, true),
            1 | 2 if topic.settings.deletes_old_records => ("off", false, false),
            _ => return None,
        };
        let mut configs = vec![
            ("remote.storage.enable", is_enabled.to_string()),
            ("remote.log.delete.on.disable", (!is_enabled).to_string()),
            ("remote.log.copy.disable", is_paused.to_string()),
            ("local.retention.ms", "-2".to_owned()),
            ("local.retention.bytes", "-2".to_owned()),
        ];
        if is_enabled && !is_paused {
            let limit = local_retention(api.random);
            configs.retain(|(name, _)| *name != limit.0);
            configs.push(limit);
        }
        let config = |(name, value): (&'static str, String)| AlterableConfig {
            name: Str::from_static(name),
            config_operation: 0,
            value: Some(value.into()),
        };
        Some(AlterConfigsResource {
            resource_type: ConfigResource::TOPIC,
            resource_name: topic.name.clone(),
            configs: configs.into_iter().map(config).collect(),
        })
    }
}

impl Program for TieringOperator {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if api.model.faults_ended {
            return;
        }
        let Some(resource) = self.draw_change(api) else { return api.wake_in_about(PAUSE_US) };
        api.log_line(|| format!("tiering of {} is to be {}", resource.resource_name, self.change));
        api.connect();
        api.send(1, IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false });
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Response::IncrementalAlterConfigs(response) = &reply.response else { return };
        for result in &response.responses {
            api.count_error(ApiKey::IncrementalAlterConfigs, result.error_code);
            match ErrorCode::from(result.error_code) {
                ErrorCode::None => api.coverage.count("tiering turned", self.change),
                ErrorCode::InvalidConfig => {
                    api.model.violation(format!("a valid change is refused: {result:?}"))
                }
                _ => {}
            }
        }
        api.close();
        self.on_closed(api);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        api.wake_in_about(PAUSE_US);
    }

    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn name(&self) -> &'static str {
        "operator of tiering"
    }
}
