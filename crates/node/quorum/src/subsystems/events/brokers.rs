//! The events in a change of a broker's registration. Only the deciding controller writes `broker N is fenced: …`, so a
//! search for that text in the logs of all nodes finds each fencing once, with its evidence.

use actor::cluster_event::EventKind;
use metadata::image::Broker;
use types::LeaderEpoch;

use super::ClusterEvents;

impl ClusterEvents {
    pub(super) fn on_broker_changed(&mut self, before: &Broker, after: &Broker, epoch: LeaderEpoch) {
        let id = after.id;
        if before.incarnation_id != after.incarnation_id {
            self.causes.remove(&id);
            if !before.fenced {
                let text = format!("broker {id} has restarted before the controller noticed its end");
                self.add(EventKind::BrokerFenced, text);
            }
            return;
        }
        if after.fenced && !before.fenced {
            self.on_fenced(after, epoch);
        } else if before.fenced && !after.fenced {
            self.add(EventKind::BrokerUnfenced, format!("broker {id} is unfenced and serves clients"));
        }
        // The broker itself has reported the failure, with the path and the error.
        if id != self.own_id {
            for directory in before.log_dirs.iter().filter(|directory| !after.log_dirs.contains(directory)) {
                let text = format!(
                    "log directory {directory} of broker {id} has failed, and its replicas are offline. The broker's \
                     log has the error"
                );
                self.add(EventKind::LogDirectoryFailed, text);
            }
        }
    }

    fn on_fenced(&mut self, broker: &Broker, epoch: LeaderEpoch) {
        let id = broker.id;
        let cause = self.causes.remove(&id).filter(|(decided_in, _)| *decided_in == epoch);
        match cause.map(|(_, cause)| cause) {
            Some(evidence) => {
                self.add(EventKind::BrokerFenced, format!("broker {id} is fenced: {evidence}"));
            }
            None if !broker.in_controlled_shutdown => {
                let text = match self.controller {
                    Some((node, current)) if current == epoch => {
                        format!("broker {id} is fenced by controller {node}")
                    }
                    _ => format!("broker {id} is fenced by the controller of epoch {epoch}"),
                };
                self.add(EventKind::BrokerFenced, text);
            }
            None => {
                self.add(EventKind::BrokerStopped, format!("broker {id} has finished a controlled shutdown"));
            }
        }
    }
}
