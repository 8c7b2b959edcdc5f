//! Checks the member epoch in requests about offsets. Consumer groups and streams groups have the same rules.

use protocol::{ErrorCode, Str};

use super::offsets::Committer;

/// The first OffsetCommit version whose clients know STALE_MEMBER_EPOCH.
const MEMBER_EPOCH_SINCE: i16 = 9;

/// The current epoch of the member that a request names.
#[derive(Clone, Copy)]
pub(crate) struct MemberEpoch {
    pub epoch: i32,
    /// Whether the member uses the classic protocol, which reports a wrong epoch with a different error code.
    pub is_classic: bool,
}

impl MemberEpoch {
    /// A heartbeat can raise the member epoch while a commit is under way. So a commit with an older epoch is accepted
    /// if the member has held the partition ever since that epoch (KIP-1251). `granted_in` gives the epoch in which the
    /// member got the partition, if it holds it.
    pub fn check_partition(
        self,
        committer: &Committer,
        granted_in: impl FnOnce() -> Option<i32>,
    ) -> Result<(), ErrorCode> {
        let received = committer.generation;
        self.require(received == self.epoch || granted_in().is_some_and(|epoch| epoch <= received))
    }

    fn require(self, is_accepted: bool) -> Result<(), ErrorCode> {
        match is_accepted {
            true => Ok(()),
            false if self.is_classic => Err(ErrorCode::IllegalGeneration),
            false => Err(ErrorCode::StaleMemberEpoch),
        }
    }
}

pub(crate) fn check_commit(
    member: Option<MemberEpoch>,
    is_group_empty: bool,
    committer: &Committer,
    version: i16,
) -> Result<(), ErrorCode> {
    // Two kinds of commit need no member: an admin tool setting the offsets of an empty group, and a transactional
    // commit that names no member.
    if (committer.generation < 0 && is_group_empty) || (committer.is_transactional && !committer.is_member())
    {
        return Ok(());
    }
    let member = member.ok_or(ErrorCode::UnknownMemberId)?;
    if !committer.is_transactional && !member.is_classic && version < MEMBER_EPOCH_SINCE {
        return Err(ErrorCode::UnsupportedVersion);
    }
    member.require(committer.generation <= member.epoch)
}

/// Checks the sender of an OffsetFetch. Admin tools send neither a member id nor an epoch, and are accepted. A member
/// must send its current epoch.
pub(crate) fn check_fetch(
    member_id: Option<&Str>,
    epoch: i32,
    find: impl FnOnce(&Str) -> Option<MemberEpoch>,
) -> Result<(), ErrorCode> {
    if member_id.is_none() && epoch < 0 {
        return Ok(());
    }
    let member = member_id.and_then(find).ok_or(ErrorCode::UnknownMemberId)?;
    member.require(epoch == member.epoch)
}
