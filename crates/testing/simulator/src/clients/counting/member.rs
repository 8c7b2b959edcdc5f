//! Sends the requests of an instance's group member, which is a `StreamsMember` or a `ClassicMember`.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use protocol::{ApiKey, Request, Response};
use streams_rules::classic_member::{self, ClassicMember};
use streams_rules::handover::{Profile, Step};
use streams_rules::layout::{Counts, InternalTopic, SubtopologyTopics, Topics};
use streams_rules::leader::Survey;
use streams_rules::streams_member::{self, StreamsMember};
use streams_rules::user_data::RUNNING;
use streams_rules::{Error, assignor};

use super::GROUP_JOB;
use super::instance::{Instance, now_ms};
use crate::clients::Program;
use crate::clients::copying::job_name;
use crate::clients::copying::router::{Call, REQUEST_TIMEOUT, Target};
use crate::clients::member::{REBALANCE_MS, SESSION_MS};
use crate::commands::{ClientContext, Reply};
use crate::invariants::counts::{CHANGELOG, INPUTS};
use crate::invariants::exactly_once::PARTITIONS;
use crate::invariants::liveness::Progress;
use crate::model::Model;

/// How often the member looks whether its thread has changed the handover.
const LOOK_INTERVAL: u64 = 20_000;

enum Rules {
    Streams(Box<StreamsMember>),
    Classic(Box<ClassicMember>),
}

pub struct Member {
    instance: Rc<RefCell<Instance>>,
    /// The rules, and the life of the process in which they were made.
    rules: Option<(Rules, u32)>,
    call: Call,
    asked: Option<ApiKey>,
}

fn topics() -> Arc<Topics> {
    let subtopology = SubtopologyTopics {
        sources: INPUTS.map(String::from).into(),
        changelogs: vec![InternalTopic { name: CHANGELOG.to_owned(), ..Default::default() }],
        copartition_groups: vec![INPUTS.map(String::from).into()],
        ..Default::default()
    };
    Arc::new(Topics { subtopologies: BTreeMap::from([(0, subtopology)]), replication_factor: -1 })
}

/// The topics never change, so the member need not ask for them.
fn counts() -> Counts {
    INPUTS.iter().chain(&[CHANGELOG]).map(|name| (name.to_string(), PARTITIONS as i32)).collect()
}

/// A changelog has about one record for each record that was counted.
fn survey(model: &Model) -> Result<Survey, Error> {
    let layout = topics().lay_out(&counts())?;
    let end = |partition| (0..INPUTS.len()).map(|input| 2 * model.counts.saved.get((input, partition))).sum();
    Ok(Survey { end_sums: layout.tasks.keys().map(|task| (*task, end(task.partition))).collect(), layout })
}

impl Rules {
    fn new(api: &mut ClientContext<'_>, instance: &Instance) -> Rules {
        let profile = Profile {
            group_id: job_name(GROUP_JOB),
            process_id: (instance.job, 0),
            rebalance_timeout_ms: REBALANCE_MS,
            session_timeout_ms: SESSION_MS,
            heartbeat_interval_ms: 400,
            retry_backoff_ms: 50,
            ..Default::default()
        };
        if !instance.is_classic {
            return Rules::Streams(Box::new(StreamsMember::new(
                profile,
                topics(),
                api.random.uuid().to_string(),
            )));
        }
        let options = assignor::Options {
            acceptable_lag: 100,
            warmups_max: 2,
            standbys: 1,
            probing_interval_ms: 3000,
            tags: Vec::new(),
        };
        Rules::Classic(Box::new(ClassicMember::new(profile, topics(), options, 30_000)))
    }

    /// The next request and its version. A member that has ended starts its process again.
    fn step(&mut self, api: &mut ClientContext<'_>, instance: &mut Instance) -> Option<(i16, Request)> {
        let (now, handover) = (now_ms(api), &mut instance.handover);
        match self {
            Rules::Streams(member) => match member.step(now, handover) {
                Step::Do(streams_member::Request::Heartbeat(request)) => return Some((0, (*request).into())),
                Step::Do(streams_member::Request::Describe(request)) => return Some((0, request.into())),
                Step::Do(streams_member::Request::CountPartitions) => {
                    member.on_counts(now, Ok(counts()), handover)
                }
                Step::WaitUntil(_) => {}
                Step::End => instance.restart(api),
            },
            Rules::Classic(member) => {
                let saved = instance.disk.iter().map(|(task, store)| (*task, store.next_offset.unwrap_or(0)));
                let sums =
                    saved.chain(handover.running().active.keys().map(|task| (*task, RUNNING))).collect();
                match member.step(now, handover, || sums) {
                    Step::Do(classic_member::Request::Join(request)) => return Some((9, request.into())),
                    Step::Do(classic_member::Request::Sync(request)) => return Some((5, request.into())),
                    Step::Do(classic_member::Request::Heartbeat(request)) => {
                        return Some((4, request.into()));
                    }
                    Step::Do(classic_member::Request::Leave(request)) => return Some((5, request.into())),
                    Step::Do(classic_member::Request::CountPartitions) => {
                        member.on_counts(now, Ok(counts()), handover)
                    }
                    Step::Do(classic_member::Request::Survey) => {
                        member.on_survey(now, api.wall_ms, survey(api.model))
                    }
                    Step::WaitUntil(_) => {}
                    Step::End => instance.restart(api),
                }
            }
        }
        None
    }
}

impl Member {
    pub fn new(instance: Rc<RefCell<Instance>>) -> Member {
        Member { instance, rules: None, call: Call::default(), asked: None }
    }

    /// Gives the rules the response to their request, or tells them that none has come.
    fn deliver(&mut self, api: &mut ClientContext<'_>, response: Option<Response>) {
        let Instance { handover, life, .. } = &mut *self.instance.borrow_mut();
        let (Some(asked), Some((rules, _))) =
            (self.asked.take(), self.rules.as_mut().filter(|rules| rules.1 == *life))
        else {
            return;
        };
        let (now, wall, lost) = (now_ms(api), api.wall_ms, Error::Unanswered(String::new()));
        match (rules, asked, response) {
            (Rules::Streams(member), _, Some(Response::StreamsGroupHeartbeat(response))) => {
                member.on_heartbeat(now, Ok(response), handover)
            }
            (Rules::Streams(member), _, Some(Response::StreamsGroupDescribe(response))) => {
                member.on_described(now, &response)
            }
            (Rules::Streams(_), ApiKey::StreamsGroupDescribe, _) => {}
            (Rules::Streams(member), ..) => member.on_heartbeat(now, Err(lost), handover),
            (Rules::Classic(member), _, Some(Response::JoinGroup(response))) => {
                member.on_joined(now, Ok(response), handover)
            }
            (Rules::Classic(member), _, Some(Response::SyncGroup(response))) => {
                member.on_synced(now, wall, Ok(response), handover)
            }
            (Rules::Classic(member), _, Some(Response::Heartbeat(response))) => {
                member.on_heartbeat(now, Ok(response.error_code), handover)
            }
            (Rules::Classic(member), ApiKey::JoinGroup, _) => member.on_joined(now, Err(lost), handover),
            (Rules::Classic(member), ApiKey::SyncGroup, _) => {
                member.on_synced(now, wall, Err(lost), handover)
            }
            (Rules::Classic(member), ApiKey::Heartbeat, _) => member.on_heartbeat(now, Err(lost), handover),
            (Rules::Classic(_), ..) => {}
        }
    }
}

impl Program for Member {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        self.call.give_up(api);
        self.deliver(api, None);
        api.wake_in(LOOK_INTERVAL);
        let instance = &mut *self.instance.borrow_mut();
        if !api.model.exactly_once.is_ready || api.now < instance.frozen_until {
            return;
        }
        self.rules.take_if(|(_, life)| *life != instance.life);
        let (rules, _) = self.rules.get_or_insert_with(|| (Rules::new(api, instance), instance.life));
        let Some((version, request)) = rules.step(api, instance) else { return };
        self.call.begin(api, Target::Group(GROUP_JOB));
        if matches!(request, Request::JoinGroup(_) | Request::SyncGroup(_)) {
            api.wake_in(REQUEST_TIMEOUT + REBALANCE_MS as u64 * 1000);
        }
        self.asked = Some(request.api_key());
        api.send(version, request);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        self.call.on_reply(api, &reply);
        self.deliver(api, Some(reply.response));
        api.wake_in_about(200);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.call.on_closed();
        self.deliver(api, None);
        api.wake_in_about(10_000);
    }

    /// The reader of the output checks that the application makes progress.
    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn name(&self) -> &'static str {
        "member of the Streams application"
    }
}
