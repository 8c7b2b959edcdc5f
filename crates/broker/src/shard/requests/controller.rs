//! Requests to the controller that wait for a response.

use actor::call::Call;
use actor::event::DirectoryIndex;
use actor::requests::alter_configs::LocallyAnsweredResource;
use protocol::Str;
use types::TopicIdPartition;

use crate::shard::replication::in_sync::AskedAlteration;

/// A request that waits for the controller. The variant says how the shard uses the response.
#[derive(Debug)]
pub(crate) enum ControllerWait {
    /// Send the response to the client.
    Forwarded(Call),
    /// Send the response to the client, together with the answers for resources that were not sent to the controller.
    Configs(Call, Vec<LocallyAnsweredResource>),
    /// Apply the response to the proposed changes of in-sync sets.
    Alterations(Vec<AskedAlteration>),
    /// The response confirms or rejects these assignments of replicas to log directories.
    Assignments(Vec<(TopicIdPartition, DirectoryIndex)>),
    /// The request creates these topics automatically. No client waits for the response, so log any errors in it.
    Topics(Vec<Str>),
}
