//! Deliberate bugs, which prove that the simulator finds such bugs. They exist only with the feature `planted`.

/// A deliberate bug. A condition with `is_planted` adds it to code that is otherwise correct.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Planted {
    /// With `flush.messages=1`, a produce request is answered before the flush.
    AckBeforeFlush = 1,
    /// Recovery accepts a batch without verifying its CRC.
    TornBatchKept,
    /// Recovery does not write back the records that it has read. If they were only in memory, later syncs do not make
    /// them durable.
    RecoveredUnwritten,
    /// The cleaner does not let a tombstone replace the older records of its key.
    TombstoneNotMapped,
    /// When its map is full in the middle of a batch, the cleaner removes the rest of that batch.
    UnmappedRecordsRemoved,
    /// A cleaned segment replaces its originals before it is synced.
    CleanedSegmentUnsynced,
    /// A start removes complete `.swap` files, although their originals may be gone.
    SwapNotFinished,
    /// The cleaner removes tombstones before their delete horizon.
    HorizonIgnored,
    /// The state of producers is lost at a restart.
    ProducersForgotten,
    /// A shard does not tell the other shards how much of a quota its clients have used.
    QuotaUsageNotShared,
    /// A connection is muted for as many seconds as its throttle time has milliseconds.
    MutedTooLong,
    /// A fetch response has a high watermark one past the log end offset.
    HighWatermarkPastEnd,
    /// An offset commit is answered as soon as it is decided, but its records are never written.
    CommitNotAppended,
    /// A waiting fetch is not woken when a partition of another shard changes.
    WakeLost,
    /// With `flush.messages=1`, consumers get records before they are flushed.
    ReadBeforeFlush,
    /// The directory of a deleted topic keeps its name, and a new topic of the same name uses it.
    DeletedDirectoryReused,
    /// Metadata counts as committed before it is on the disk.
    MetadataBeforeFlush,
    /// A group or a committed offset that was deleted is back after a restart.
    DeletionForgotten,
    /// A produce request with acks=all is answered before the in-sync replicas have the records.
    AckBeforeInSync,
    /// A leader's high watermark is the log end offset of its own log, whatever its followers have.
    HighWatermarkAlone,
    /// A leader does not wait for the controller's decision when it removes replicas from the in-sync set.
    RemovedBeforeDecided,
    /// A new leader begins without a high watermark.
    HighWatermarkLost,
    /// A new leader tells consumers the end of the log before it knows which records are committed.
    LogEndGuessed,
    /// A follower truncates its log to its high watermark when the leader changes.
    TruncatedToHighWatermark,
    /// A former leader still appends records.
    StaleLeaderAccepts,
    /// A waiting produce request is acknowledged although its leader was replaced.
    DeposedLeaderAcknowledges,
    /// A leader does not tell a follower that their logs have diverged.
    DivergenceNotTold,
    /// Consumers get records that are not committed.
    FetchPastHighWatermark,
    /// With `flush.messages=1`, a follower fetches further records before it has flushed the previous ones.
    FollowerAheadOfDisk,
    /// A follower does not store the sequence numbers of producers.
    FollowerForgetsProducers,
    /// A fenced broker stays in the in-sync sets of partitions that other brokers lead.
    FencedKeptInSync,
    /// When a broker is fenced, any replica can be elected as leader.
    ElectedOutsideInSync,
    /// The new leader of a partition uses the epoch of its predecessor.
    EpochReused,
    /// A voter grants its vote and does not store it.
    VoteNotPersisted,
    /// A voter grants its vote to every candidate, even to one with a shorter log.
    VoteForShorterLog,
    /// A voter keeps records that the leader of the quorum does not have.
    VoterNotTruncated,
    /// The leader of the quorum commits records of earlier epochs as soon as a majority has them, without one of its
    /// own epoch.
    EarlierEpochCommitted,
    /// A change of the voters is committed by a majority of the old voters.
    OldVotersDecide,
    /// A group's coordinator answers an offset commit before it is replicated.
    CommitBeforeReplicated,
    /// A reassignment removes the old replicas before the new ones are in sync.
    OldReplicasDropped,
    /// When a replica moves to another log directory, the copy replaces it without the records that came after the
    /// copy's flush.
    IncompleteCopySwapped,
    /// When a replica moves to another log directory, the complete copy replaces it before it is synced and before
    /// the controller knows of it.
    UnsyncedCopySwapped,
    /// A batch that is older than the last batches of its producer is refused as a duplicate, even if the log never had
    /// it.
    DuplicateUnproven,
    /// A reassignment can contain a broker that is not registered.
    UnregisteredAssigned,
    /// A broker is unfenced before it has read the record of its registration.
    UnfencedBeforeRegistrationRead,
    /// A batch is appended although its transaction was never begun.
    UnknownTransactionAppended,
    /// A transaction that was never begun stays open in a log.
    HangingTransactionKept,
    /// A leader appends a transactional batch without asking whether the transaction has the partition.
    PartitionNotVerified,
    /// Consumers of committed records get records of open transactions.
    OpenTransactionRead,
    /// A fetch does not list aborted transactions that began before its offset.
    AbortedListIncomplete,
    /// A coordinator that loads its groups applies the offsets of aborted transactions.
    AbortedOffsetsLoaded,
    /// OffsetFetch returns an old offset as stable while a transaction has a newer one.
    PendingOffsetsIgnored,
    /// The transaction of a producer that is replaced or has timed out is committed.
    FencedTransactionCommitted,
    /// A transaction that was open when its coordinator moved never times out.
    LoadedTransactionEndless,
    /// A new coordinator completes a decided transaction without sending its markers.
    MarkersNotResent,
    /// A marker that did not reach its leader is not sent again.
    UndeliveredMarkerDropped,
    /// A node answers that a topic is created before it knows the topic itself.
    TopicReportedBeforeKnown,
    /// A shard answers another shard from an older metadata image than that shard has.
    OlderImageUsed,
    /// A broker that was shut down cleanly gets no new replicas until it is back.
    StoppedBrokerNotAssigned,
    /// A request of a group waits without limit for the replication of its records.
    WriteAwaitedForever,
    /// A broker that cannot be reached counts as dead, even if it was never reachable.
    UnreachableFenced,
    /// The time index of a closed segment lacks its last entry.
    TimeIndexIncomplete,
    /// After a restart the largest timestamp of a log does not count the records before the last index entry.
    LargestTimestampForgotten,
    /// A batch that the broker compresses again loses its append time.
    AppendTimeLost,
    /// The recovery point of a log stays where it was when the log is truncated to a lower offset.
    RecoveryPointNotLowered,
    /// The removal of the clean-shutdown file at a start is not synced.
    CleanShutdownKept,
    /// The log start offset in the checkpoint file is ignored at a start, so deleted records come back.
    StartOffsetForgotten,
    /// Records are not flushed when `flush.ms` has passed.
    FlushTimeIgnored,
    /// Segments older than `retention.ms` stay.
    RetentionTimeIgnored,
    /// Retention also deletes segments with records that are not committed.
    UncommittedDeleted,
    /// A batch of an earlier producer epoch is appended.
    OldProducerEpochAccepted,
    /// The first batch of a new producer epoch has to continue the sequence numbers of the epoch before.
    SequenceKeptInNewEpoch,
    /// A clean stop does not save the producers, and the next start takes an older state of them.
    ProducersNotSavedAtStop,
    /// DescribeProducers reports the oldest batch that is kept of a producer, not the newest.
    OldestBatchDescribed,
    /// When a coordinator has loaded its groups, the sessions of their members are over.
    LoadedSessionsOver,
    /// When a coordinator has loaded its groups, the session of a member does not end before its first heartbeat.
    LoadedSessionsEndless,
    /// A coordinator that loads its groups keeps the offsets of topics that were deleted before it began to load.
    DeletedTopicsLoaded,
    /// An offset commit that repeats one which is not replicated yet is answered at once, and is not written.
    RepeatedCommitNotWritten,
    /// A member of a streams group gets an active task that another member has not given up yet.
    TaskWithTwoOwners,
    /// A streams group accepts offsets with an old member epoch, even for a task that the member has lost since.
    StaleTaskCommitAccepted,
    /// A flush after a new segment has begun does not sync the segments before it.
    ClosedSegmentUnsynced,
    /// A follower joins the in-sync set before it has the records from before the leader's epoch (KAFKA-7128).
    JoinedBelowEpochStart,
    /// A replica that has lost its power stays an eligible leader replica (KIP-966).
    EligibleAfterPowerLoss,
    /// The controller accepts a change of an in-sync set that has an old partition epoch.
    OldPartitionEpochAccepted,
    /// A leader drops a change of the in-sync set although the controller may have accepted it.
    UnknownOutcomeForgotten,
    /// The controller lets a replica join the in-sync set whose broker has restarted since the proposal (KIP-903).
    RestartedMemberAccepted,
    /// With a new controller, the session of a broker does not end before its first heartbeat.
    InheritedSessionsEndless,
    /// A replica that moves to another log directory forgets that a crash may have left a gap in its log.
    GapForgottenInMove,
    /// The high watermark does not wait for a replica that is about to join the in-sync set.
    JoiningNotAwaited,
    /// A member of a consumer group gets a partition that another member has not given up yet.
    HeldPartitionAssigned,
    /// A consumer group accepts a commit with an old member epoch for a partition that the member has lost.
    StaleEpochCommitted,
    /// A classic group that becomes a consumer group forgets which partitions its members hold.
    UpgradeLosesAssignment,
}

impl Planted {
    /// The bugs that a single node can have.
    pub const ALONE: [Planted; 40] = [
        Planted::AckBeforeFlush,
        Planted::TornBatchKept,
        Planted::RecoveredUnwritten,
        Planted::TombstoneNotMapped,
        Planted::UnmappedRecordsRemoved,
        Planted::CleanedSegmentUnsynced,
        Planted::SwapNotFinished,
        Planted::HorizonIgnored,
        Planted::ProducersForgotten,
        Planted::QuotaUsageNotShared,
        Planted::MutedTooLong,
        Planted::HighWatermarkPastEnd,
        Planted::CommitNotAppended,
        Planted::WakeLost,
        Planted::ReadBeforeFlush,
        Planted::DeletedDirectoryReused,
        Planted::MetadataBeforeFlush,
        Planted::DeletionForgotten,
        Planted::UnknownTransactionAppended,
        Planted::HangingTransactionKept,
        Planted::TopicReportedBeforeKnown,
        Planted::OlderImageUsed,
        Planted::TimeIndexIncomplete,
        Planted::LargestTimestampForgotten,
        Planted::AppendTimeLost,
        Planted::OldProducerEpochAccepted,
        Planted::SequenceKeptInNewEpoch,
        Planted::ProducersNotSavedAtStop,
        Planted::OldestBatchDescribed,
        Planted::LoadedSessionsOver,
        Planted::LoadedSessionsEndless,
        Planted::DeletedTopicsLoaded,
        Planted::HeldPartitionAssigned,
        Planted::StaleEpochCommitted,
        Planted::UpgradeLosesAssignment,
        Planted::TaskWithTwoOwners,
        Planted::StaleTaskCommitAccepted,
        Planted::StartOffsetForgotten,
        Planted::RetentionTimeIgnored,
        Planted::ClosedSegmentUnsynced,
    ];

    /// The bugs that a cluster of several nodes can have.
    pub const AMONG_NODES: [Planted; 72] = [
        Planted::WakeLost,
        Planted::AckBeforeInSync,
        Planted::HighWatermarkAlone,
        Planted::RemovedBeforeDecided,
        Planted::HighWatermarkLost,
        Planted::LogEndGuessed,
        Planted::TruncatedToHighWatermark,
        Planted::StaleLeaderAccepts,
        Planted::DeposedLeaderAcknowledges,
        Planted::DivergenceNotTold,
        Planted::FetchPastHighWatermark,
        Planted::FollowerAheadOfDisk,
        Planted::FollowerForgetsProducers,
        Planted::FencedKeptInSync,
        Planted::ElectedOutsideInSync,
        Planted::EpochReused,
        Planted::VoteNotPersisted,
        Planted::VoteForShorterLog,
        Planted::VoterNotTruncated,
        Planted::EarlierEpochCommitted,
        Planted::OldVotersDecide,
        Planted::CommitBeforeReplicated,
        Planted::OldReplicasDropped,
        Planted::IncompleteCopySwapped,
        Planted::UnsyncedCopySwapped,
        Planted::DuplicateUnproven,
        Planted::UnregisteredAssigned,
        Planted::UnfencedBeforeRegistrationRead,
        Planted::TopicReportedBeforeKnown,
        Planted::OlderImageUsed,
        Planted::StoppedBrokerNotAssigned,
        Planted::WriteAwaitedForever,
        Planted::UnreachableFenced,
        Planted::PartitionNotVerified,
        Planted::OpenTransactionRead,
        Planted::AbortedListIncomplete,
        Planted::AbortedOffsetsLoaded,
        Planted::PendingOffsetsIgnored,
        Planted::FencedTransactionCommitted,
        Planted::LoadedTransactionEndless,
        Planted::MarkersNotResent,
        Planted::UndeliveredMarkerDropped,
        Planted::TimeIndexIncomplete,
        Planted::LargestTimestampForgotten,
        Planted::AppendTimeLost,
        Planted::RecoveryPointNotLowered,
        Planted::CleanShutdownKept,
        Planted::StartOffsetForgotten,
        Planted::FlushTimeIgnored,
        Planted::RetentionTimeIgnored,
        Planted::UncommittedDeleted,
        Planted::OldProducerEpochAccepted,
        Planted::SequenceKeptInNewEpoch,
        Planted::ProducersNotSavedAtStop,
        Planted::OldestBatchDescribed,
        Planted::LoadedSessionsOver,
        Planted::LoadedSessionsEndless,
        Planted::DeletedTopicsLoaded,
        Planted::RepeatedCommitNotWritten,
        Planted::ClosedSegmentUnsynced,
        Planted::JoinedBelowEpochStart,
        Planted::EligibleAfterPowerLoss,
        Planted::OldPartitionEpochAccepted,
        Planted::UnknownOutcomeForgotten,
        Planted::RestartedMemberAccepted,
        Planted::InheritedSessionsEndless,
        Planted::GapForgottenInMove,
        Planted::JoiningNotAwaited,
        Planted::HeldPartitionAssigned,
        Planted::StaleEpochCommitted,
        Planted::TaskWithTwoOwners,
        Planted::StaleTaskCommitAccepted,
    ];
}

#[cfg(feature = "planted")]
thread_local! {
    static CHOSEN: std::cell::Cell<u8> = const { std::cell::Cell::new(0) };
}

/// Activates `bug` for the current thread instead of the previous one. `None` activates no bug.
#[cfg(feature = "planted")]
pub fn plant(bug: Option<Planted>) {
    CHOSEN.set(bug.map_or(0, |bug| bug as u8));
}

#[cfg(feature = "planted")]
pub fn is_planted(bug: Planted) -> bool {
    CHOSEN.get() == bug as u8
}

#[cfg(not(feature = "planted"))]
#[inline(always)]
pub const fn is_planted(_: Planted) -> bool {
    false
}
