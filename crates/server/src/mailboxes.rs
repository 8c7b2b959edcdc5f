//! The mailboxes of a node's threads.

use actor::event::ActorId;

use crate::mailbox::Sender;
use crate::reactor::Mail;

#[derive(Clone)]
pub struct Mailboxes {
    pub quorum: Sender<Mail>,
    pub shards: Vec<Sender<Mail>>,
}

impl Mailboxes {
    pub fn shard_count(&self) -> usize {
        self.shards.len()
    }

    pub fn of(&self, actor: ActorId) -> Option<&Sender<Mail>> {
        match actor {
            ActorId::Quorum => Some(&self.quorum),
            ActorId::Shard(shard) => self.shards.get(usize::from(shard.0)),
        }
    }

    pub fn post(&self, to: ActorId, mail: Mail) {
        if let Some(sender) = self.of(to) {
            sender.send(mail);
        }
    }

    /// All actors. The quorum comes last, because it stops after the shards.
    pub fn actors(&self) -> impl Iterator<Item = ActorId> + use<> {
        let shards = self.shards.len() as u16;
        (0..shards).map(|n| ActorId::Shard(actor::event::ShardId(n))).chain([ActorId::Quorum])
    }
}
