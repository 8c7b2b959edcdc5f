//! Deliberately injected bugs, used to prove that the simulator can detect bugs of this kind. They are only compiled in
//! with the `planted` feature.

mod lists;

/// A deliberate bug. It is injected into otherwise correct code through an `is_planted` condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u16)]
pub enum Planted {
    /// With `flush.messages=1`, a produce request is answered before the flush.
    AckBeforeFlush = 1,
    /// Recovery accepts a batch without verifying its CRC.
    TornBatchKept,
    /// Recovery does not write back the records that it has read. If they existed only in the page cache, later syncs
    /// do not make them durable.
    RecoveredUnwritten,
    /// The cleaner does not let a tombstone replace the older records of its key.
    TombstoneNotMapped,
    /// When its key map fills up in the middle of a batch, the cleaner removes the rest of that batch.
    UnmappedRecordsRemoved,
    /// A cleaned segment replaces its originals before it is synced.
    CleanedSegmentUnsynced,
    /// Startup deletes complete `.swap` files, even though the segments that they replace may already be gone.
    SwapNotFinished,
    /// The cleaner removes tombstones before their delete horizon.
    HorizonIgnored,
    /// The cleaner sets a delete horizon without `delete.retention.ms`.
    HorizonTooEarly,
    /// The cleaner keeps tombstones after their delete horizon.
    HorizonNeverReached,
    /// Tombstones expire while a replica is out of sync.
    TombstoneExpiresOutOfSync,
    /// Transaction markers expire while a replica is out of sync.
    MarkerExpiresOutOfSync,
    /// A marker gets its delete horizon while the log still has batches of its transaction.
    MarkerExpiresBeforeBatches,
    /// The cleaner keeps aborted records.
    AbortedRecordsKept,
    /// The cleaner works up to the high watermark instead of the last stable offset.
    OpenTransactionCleaned,
    /// The cleaner also works on the active segment.
    ActiveSegmentCleaned,
    /// The cleaner works on closed segments above the high watermark.
    UncommittedCleaned,
    /// The cleaner ignores `min.compaction.lag.ms`.
    MinCompactionLagIgnored,
    /// The active segment of an idle log stays open after `max.compaction.lag.ms`.
    MaxCompactionLagIgnored,
    /// A log is not cleaned when it exceeds `min.cleanable.dirty.ratio`.
    DirtyRatioIgnored,
    /// The cleaner ignores `log.cleaner.io.max.bytes.per.second`.
    CleanerRateIgnored,
    /// A log is cleaned while it moves to another log directory.
    CleanedDuringMove,
    /// The cleaner merges segments whatever their size is.
    MergedPastSegmentBytes,
    /// The cleaner merges more than 16 segments into one.
    MergedTooManySegments,
    /// The cleaner removes the headers of a producer's last batches.
    ProducerHeaderCleaned,
    /// The cleaner removes the first header of a leader epoch.
    EpochHeaderCleaned,
    /// The cleaner removes the last header of a segment.
    LastHeaderCleaned,
    /// Consumers get the empty batches that the cleaner leaves.
    EmptyBatchesServed,
    /// With `compact,delete`, retention deletes nothing.
    CompactedLogNotRetained,
    /// Retention deletes segments of a log that is being cleaned.
    RetentionDuringPass,
    /// Retention deletes segments of a topic whose policy is only `compact`.
    RetentionWithoutPolicy,
    /// Producer state is lost on restart.
    ProducersForgotten,
    /// A truncation leaves the producer state as it was.
    ProducersKeptAfterTruncation,
    /// A batch whose records the cleaner has removed does not update the producer state.
    EmptyBatchNotTracked,
    /// A producer that is loaded from a snapshot has no open transaction.
    OpenTransactionNotLoaded,
    /// A producer expires although its transaction is open.
    OpenTransactionExpired,
    /// A producer is remembered after `producer.id.expiration.ms`.
    ProducerNeverExpires,
    /// A fetch session accepts a request with any epoch.
    SessionEpochIgnored,
    /// A fetch session keeps the partitions that a request has told it to forget.
    ForgottenPartitionFetched,
    /// A shard does not tell the other shards how much of a quota its clients have used.
    QuotaUsageNotShared,
    /// A throttled connection is muted 1,000 times too long: its throttle time in milliseconds is treated as seconds.
    MutedTooLong,
    /// The bytes of a fetch do not count toward the consumer's quota.
    FetchNotCharged,
    /// An open connection keeps a quota that was removed.
    RemovedQuotaKept,
    /// The controller creates topics for a client that is over its mutation quota.
    MutationQuotaIgnored,
    /// A deletion is refused because of the mutation quota, but the topic is deleted.
    ThrottledTopicDeleted,
    /// The time of a request does not count toward `request_percentage`.
    RequestTimeNotCharged,
    /// A fetch response has a high watermark one past the log end offset.
    HighWatermarkPastEnd,
    /// A compacted topic accepts a record without a key.
    KeylessRecordAccepted,
    /// A classic group accepts every session timeout.
    SessionTimeoutUnchecked,
    /// The controller refuses a change of configs, but writes its records.
    RefusedConfigsWritten,
    /// A streams group that a refused join has created is kept.
    RefusedJoinKeepsGroup,
    /// An offset commit is acknowledged as soon as the coordinator accepts it, but its records are never written.
    CommitNotAppended,
    /// A waiting fetch is not woken when a partition of another shard changes.
    WakeLost,
    /// A consumer's session ignores a change of a partition that arrives between two fetches.
    ChangeBetweenFetchesLost,
    /// With `flush.messages=1`, consumers get records before they are flushed.
    ReadBeforeFlush,
    /// A deleted topic's directory is not renamed, so a new topic with the same name reuses it.
    DeletedDirectoryReused,
    /// Metadata counts as committed before it is on the disk.
    MetadataBeforeFlush,
    /// A deleted group or a deleted committed offset reappears after a restart.
    DeletionForgotten,
    /// A produce request with acks=all is answered before the in-sync replicas have the records.
    AckBeforeInSync,
    /// The leader sets the high watermark to its own log end offset, regardless of how far the followers have
    /// replicated.
    HighWatermarkAlone,
    /// A leader does not wait for the controller's decision when it removes replicas from the in-sync set.
    RemovedBeforeDecided,
    /// A new leader begins without a high watermark.
    HighWatermarkLost,
    /// A new leader tells consumers the end of the log before it knows which records are committed.
    LogEndGuessed,
    /// A follower truncates its log to its high watermark when the leader changes.
    TruncatedToHighWatermark,
    /// A truncation removes whole segments instead of keeping them aside.
    TruncatedSegmentNotKept,
    /// A truncation does not wait until its copy of the removed records is synced.
    KeptCopyUnsynced,
    /// A follower that starts its log at the leader's start offset does not get the producers of the deleted records.
    DeletedProducersNotSent,
    /// A former leader still appends records.
    StaleLeaderAccepts,
    /// A waiting produce request is acknowledged although the broker has lost leadership of the partition.
    DeposedLeaderAcknowledges,
    /// A leader does not tell a follower that their logs have diverged.
    DivergenceNotTold,
    /// Consumers get records that are not committed.
    FetchPastHighWatermark,
    /// A follower gives consumers records that are not committed.
    FollowerServesUncommitted,
    /// A leader sends a consumer to a replica in another rack.
    OtherRackPreferred,
    /// A leader never sends a consumer to a follower.
    ConsumerRackIgnored,
    /// The fetch session of a replica accepts any epoch.
    ReplicaSessionEpochIgnored,
    /// A replication throttle also holds back followers that are in sync.
    InSyncFollowerThrottled,
    /// Replicated bytes do not count toward a replication throttle.
    ReplicationThrottleIgnored,
    /// A replication throttle that was exceeded once stays exceeded.
    ReplicationThrottleEndless,
    /// DeleteRecords is answered before the followers have deleted the records.
    DeletionNotReplicated,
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
    /// A voter grants its vote without persisting it.
    VoteNotPersisted,
    /// A voter grants its vote to every candidate, even to one with a shorter log.
    VoteForShorterLog,
    /// A voter takes over the epoch of a Vote request that it refuses as invalid.
    InvalidVoteRaisesEpoch,
    /// UpdateRaftVoter accepts a node that is not a voter.
    UnknownVoterUpdated,
    /// A voter keeps records that the leader of the quorum does not have.
    VoterNotTruncated,
    /// The quorum leader commits records from earlier epochs as soon as a majority has them, without waiting for a
    /// record from its own epoch to be committed.
    EarlierEpochCommitted,
    /// A voter set change is committed by a majority of the old voters instead of the new ones.
    OldVotersDecide,
    /// A group's coordinator answers an offset commit before it is replicated.
    CommitBeforeReplicated,
    /// A reassignment removes the old replicas before the new ones are in sync.
    OldReplicasDropped,
    /// When a replica moves to another log directory, the copy is swapped in without the records that were appended
    /// after the copy was flushed.
    IncompleteCopySwapped,
    /// When a replica moves to another log directory, the finished copy is swapped in before it has been synced and
    /// before the controller has been told.
    UnsyncedCopySwapped,
    /// A batch that is older than its producer's most recent batches is rejected as a duplicate, even if it was never
    /// appended.
    DuplicateUnproven,
    /// A reassignment can contain a broker that is not registered.
    UnregisteredAssigned,
    /// A broker is unfenced before it has read its own registration record from the metadata log.
    UnfencedBeforeRegistrationRead,
    /// A batch is appended although its transaction was never begun.
    UnknownTransactionAppended,
    /// A transaction that was never begun stays open in a log.
    HangingTransactionKept,
    /// A leader does not warn of a transaction that is idle for longer than `transaction.max.timeout.ms`.
    HangingTransactionNotLogged,
    /// A leader appends a transactional batch without verifying that the partition was added to the transaction.
    PartitionNotVerified,
    /// `read_committed` consumers receive records of open transactions.
    OpenTransactionRead,
    /// A fetch response omits aborted transactions that began before the fetch offset.
    AbortedListIncomplete,
    /// A coordinator that loads its groups applies the offsets of aborted transactions.
    AbortedOffsetsLoaded,
    /// OffsetFetch returns an old offset as stable while a newer offset is pending in a transaction.
    PendingOffsetsIgnored,
    /// When a producer is fenced or times out, its transaction is committed instead of aborted.
    FencedTransactionCommitted,
    /// A transaction that was open when its coordinator moved never times out.
    LoadedTransactionEndless,
    /// A new coordinator completes a decided transaction without sending its markers.
    MarkersNotResent,
    /// A transaction marker that did not reach the partition's leader is not resent.
    UndeliveredMarkerDropped,
    /// A marker of `transaction.version` 2 that arrives a second time ends the next transaction (KIP-1228).
    LateMarkerAccepted,
    /// A marker that arrives a second time ends the next transaction, but only in `__consumer_offsets`.
    LateOffsetsMarkerAccepted,
    /// A partition accepts the marker of a transaction coordinator that has been replaced.
    OldCoordinatorMarkerAccepted,
    /// A transaction never completes if a partition refuses its marker because of a later producer epoch.
    RefusedMarkerStops,
    /// A classic group accepts the offsets of a transaction with any generation.
    OldGenerationInTransaction,
    /// A consumer group accepts the offsets of a transaction with an old member epoch.
    OldMemberEpochInTransaction,
    /// A group accepts the offsets of a transaction from a member that it does not have.
    UnknownMemberInTransaction,
    /// A classic group accepts the offsets of a transaction from a static member that has been replaced.
    FencedInstanceInTransaction,
    /// The offsets of a transaction are written although their member is refused.
    RefusedOffsetsWritten,
    /// The offsets of a transaction that names a group member are confirmed, but written only if the group has none.
    MemberOffsetsDropped,
    /// A fenced producer can add the partition of its offsets to the transaction of its successor.
    FencedProducerAdds,
    /// EndTxn of `transaction.version` 2 accepts any epoch.
    FencedProducerEnds,
    /// InitProducerId gives a fenced producer its successor's epoch.
    FencedProducerRecovers,
    /// The offsets of a fenced producer are written.
    FencedProducerCommitsOffsets,
    /// Old request versions get PRODUCER_FENCED, which their clients do not know.
    FencedErrorTooNew,
    /// EndTxn confirms the abort of a committed transaction, and the commit of an aborted one.
    OtherResultConfirmed,
    /// A producer with an open transaction may append a batch that is not transactional.
    PlainBatchInTransaction,
    /// A request does not wait for the end of its producer's previous transaction.
    BusyIdNotAwaited,
    /// A producer can have a longer timeout than `transaction.max.timeout.ms`.
    LongTimeoutAccepted,
    /// A transaction is aborted after half of its timeout.
    TransactionTimesOutEarly,
    /// When the clock is set back, the timeout of an open transaction is delayed by as much.
    FutureStartKept,
    /// An unused transactional id never expires.
    UnusedIdKept,
    /// A transactional id expires after half of `transactional.id.expiration.ms`.
    IdExpiresEarly,
    /// DescribeTransactions leaves out the partitions of a transaction.
    TransactionPartitionsNotDescribed,
    /// ListTransactions ignores the states that the request asks for.
    StateFilterIgnored,
    /// A node tells the client that a topic was created before the node itself knows the topic.
    TopicReportedBeforeKnown,
    /// A shard answers another shard's request even though its own metadata image is older than the sender's.
    OlderImageUsed,
    /// A broker that was shut down cleanly is not assigned new replicas until it restarts.
    StoppedBrokerNotAssigned,
    /// A group request waits for its records to be replicated without any timeout.
    WriteAwaitedForever,
    /// A broker that cannot be reached counts as dead, even if it was never reachable.
    UnreachableFenced,
    /// A sick broker leaves an ISR that is at `min.insync.replicas`.
    DemotedBelowMinimum,
    /// A silent broker keeps its partitions until its session ends.
    SilentBrokerKept,
    /// A stalled broker keeps its partitions.
    StalledBrokerKept,
    /// A broker with a full disk keeps its partitions.
    FullBrokerKept,
    /// The voters wait the whole fetch timeout for a silent leader.
    SilentLeaderAwaited,
    /// The time index of a closed segment lacks its last entry.
    TimeIndexIncomplete,
    /// After a restart, a log's largest timestamp ignores the records before the last index entry.
    LargestTimestampForgotten,
    /// A batch loses its LogAppendTime timestamp when the broker recompresses it.
    AppendTimeLost,
    /// The recovery point of a log stays where it was when the log is truncated to a lower offset.
    RecoveryPointNotLowered,
    /// The clean-shutdown file is deleted at startup, but the deletion is not synced.
    CleanShutdownKept,
    /// The checkpointed log start offset is ignored at startup, so deleted records reappear.
    StartOffsetForgotten,
    /// Records are not flushed when `flush.ms` has passed.
    FlushTimeIgnored,
    /// Segments older than `retention.ms` are not deleted.
    RetentionTimeIgnored,
    /// Retention also deletes segments with records that are not committed.
    UncommittedDeleted,
    /// A batch of an earlier producer epoch is appended.
    OldProducerEpochAccepted,
    /// The first batch of a new producer epoch is required to continue the previous epoch's sequence numbers instead of
    /// starting at 0.
    SequenceKeptInNewEpoch,
    /// A clean shutdown does not save the producer state, so the next startup loads an older state.
    ProducersNotSavedAtStop,
    /// DescribeProducers reports a producer's oldest remembered batch instead of its newest.
    OldestBatchDescribed,
    /// The sessions of all members expire immediately after a coordinator has loaded its groups.
    LoadedSessionsOver,
    /// After a coordinator has loaded its groups, a member that sends no heartbeat never times out.
    LoadedSessionsEndless,
    /// A coordinator that loads its groups keeps the offsets of topics that were deleted before it began to load.
    DeletedTopicsLoaded,
    /// A retried offset commit is acknowledged immediately without being written, even though the original commit has
    /// not been replicated yet.
    RepeatedCommitNotWritten,
    /// A member of a streams group gets an active task that another member has not given up yet.
    TaskWithTwoOwners,
    /// A streams group accepts offsets with an old member epoch, even for a task that the member has lost since.
    StaleTaskCommitAccepted,
    /// A flush after a segment roll does not sync the earlier segments.
    ClosedSegmentUnsynced,
    /// A follower joins the ISR before it has caught up to the start of the leader's epoch (KAFKA-7128).
    JoinedBelowEpochStart,
    /// A replica remains an eligible leader replica (KIP-966) after a power failure on its broker.
    EligibleAfterPowerLoss,
    /// The last known leader is elected although another replica has reported a more complete log.
    LastKnownLeaderAlwaysElected,
    /// A partition without a complete replica elects a leader from the first reports, without waiting for the others.
    MissingReplicasNotAwaited,
    /// Without eligible leader replicas, the last in-sync replica is elected again although it has crashed.
    LastInSyncReplicaTrusted,
    /// The controller accepts an ISR change that carries a stale partition epoch.
    OldPartitionEpochAccepted,
    /// A leader forgets a proposed ISR change although the controller may have accepted it.
    UnknownOutcomeForgotten,
    /// The controller adds a replica to the ISR even though its broker has restarted since the change was proposed
    /// (KIP-903).
    RestartedMemberAccepted,
    /// The controller accepts an ISR change that carries a stale leader epoch.
    OldLeaderEpochAccepted,
    /// A process may register with the id of a broker whose session is alive.
    LiveBrokerReplaced,
    /// A preferred election keeps the current leader.
    PreferredLeaderIgnored,
    /// An unclean election considers only the replicas that are in sync or eligible.
    UncleanElectionRefused,
    /// The periodic preferred election elects no leader.
    LeadersNotBalanced,
    /// The periodic unclean election elects no leader.
    PeriodicUncleanElectionSkipped,
    /// A broker stays unfenced although its heartbeat asks to be fenced.
    FenceRequestIgnored,
    /// A delegation token can be renewed after it has expired.
    ExpiredTokenRenewed,
    /// Expired delegation tokens are never removed.
    ExpiredTokenKept,
    /// After a controller failover, a broker that sends no heartbeat never times out.
    InheritedSessionsEndless,
    /// A replica that moves to another log directory forgets that a crash may have left a gap in its log.
    GapForgottenInMove,
    /// The high watermark does not wait for a replica that is about to join the in-sync set.
    JoiningNotAwaited,
    /// A member of a consumer group gets a partition that another member has not given up yet.
    HeldPartitionAssigned,
    /// A consumer group accepts a commit with an old member epoch for a partition that the member has lost.
    StaleEpochCommitted,
    /// A classic group accepts an OffsetCommit with an old generation.
    OldGenerationCommitted,
    /// The commit of a fenced static member is refused, but its offsets are written.
    FencedCommitWritten,
    /// A classic group answers a SyncGroup of an old generation.
    OldGenerationSynced,
    /// A classic group answers a SyncGroup that names another protocol.
    OtherProtocolSynced,
    /// A classic group accepts the old member id of a static member that was replaced.
    ReplacedInstanceAccepted,
    /// The waiting SyncGroup of a replaced static member succeeds.
    ReplacedMemberSynced,
    /// The waiting JoinGroup of a removed member succeeds.
    RemovedMemberJoined,
    /// A consumer or streams group accepts an OffsetCommit of a member that it has removed.
    RemovedMemberCommitted,
    /// A consumer or streams group answers an OffsetFetch with an old member epoch.
    StaleEpochFetched,
    /// A consumer group accepts the previous epoch from a member that claims partitions which it has lost.
    StaleHeartbeatAccepted,
    /// A static member of a consumer group is replaced although it has not left.
    LiveInstanceReplaced,
    /// A static member of a consumer group loses its partitions while it restarts.
    RestartingMemberRemoved,
    /// A member of a consumer or streams group may keep partitions beyond its rebalance timeout.
    RevocationEndless,
    /// A classic member that never sends its SyncGroup stays after the rebalance timeout.
    UnsyncedMemberKept,
    /// A static member that does not join again is removed after the rebalance timeout.
    AbsentStaticMemberRemoved,
    /// A member id stays valid although its member has left before it joined.
    PendingMemberKept,
    /// A group takes one member more than its maximum size.
    GroupSizeExceeded,
    /// Offsets expire although a member reads their topic.
    SubscribedOffsetsExpire,
    /// An empty group stays after its last offset has expired.
    EmptyGroupKept,
    /// DeleteGroups deletes a group that has members.
    NonEmptyGroupDeleted,
    /// OffsetDelete deletes the offsets of a topic that a member reads.
    SubscribedOffsetsDeleted,
    /// The session timeout in a group's configs has no effect.
    GroupSessionIgnored,
    /// Consumer groups and streams groups are served at level 0 of their features.
    FeatureLevelIgnored,
    /// A classic group with members becomes a consumer group although the migration policy forbids it.
    MigrationPolicyIgnored,
    /// A consumer group shows no offsets at level 0 of `group.version`.
    DisabledGroupLosesOffsets,
    /// A consumer group uses the default assignor, whatever its members ask for.
    AssignorVoteIgnored,
    /// A consumer group runs its assignor within the assignment interval.
    AssignmentIntervalIgnored,
    /// A regular expression finds topics of whose names it matches only the end.
    PatternMatchesSuffix,
    /// A regular expression is not matched again after a topic is created.
    PatternMissesNewTopic,
    /// A regular expression is matched again as soon as a topic is created.
    PatternSearchedEarly,
    /// The assignor of a streams group makes no standbys.
    StandbysForgotten,
    /// The assignor of a streams group ignores which tasks the members have.
    TasksNotSticky,
    /// A streams group gives out tasks although one of its source topics is missing.
    MissingSourceIgnored,
    /// A streams group accepts an internal topic with the wrong number of partitions.
    InternalPartitionsIgnored,
    /// A classic group that becomes a consumer group forgets which partitions its members hold.
    UpgradeLosesAssignment,
    /// A connection keeps what the authorizer has allowed it when the ACLs change.
    VerdictsKept,
    /// A waiting fetch is not authorized again when the ACLs change.
    WaitingFetchStaysAllowed,
    /// A ShareFetch that has waited is not authorized again.
    WaitingShareFetchStaysAllowed,
    /// A ShareFetch continues to wait after it has lost its permission.
    RefusedShareFetchWaits,
    /// A change of the ACLs is answered before the other brokers have applied it.
    AclChangeAnsweredEarly,
    /// An ACL that allows wins over one that denies.
    AllowWinsOverDeny,
    /// Allowing Read, Write, Delete or Alter does not allow Describe.
    DescribeNotImplied,
    /// Denying Read, Write, Delete or Alter also denies Describe.
    DenialImpliesDescribe,
    /// An ACL applies to every host.
    AclHostIgnored,
    /// An ACL for `User:*` applies to no client.
    EveryPrincipalIgnored,
    /// An ACL on `*` applies to no resource.
    WildcardResourceIgnored,
    /// Only the longest prefixed pattern applies to a name.
    ShorterPrefixesIgnored,
    /// A forwarded request is authorized for the address of its broker.
    ForwardedAddressLost,
    /// The controller requires no permission on the cluster.
    ClusterNotAuthorized,
    /// The permission Describe on a group suffices to join it, to commit and to delete it.
    DescribeSufficesForGroups,
    /// A transaction's coordinator requires no permission on the transactional id.
    TransactionalIdNotAuthorized,
    /// A group gets a topic for dead letters that the client may not write to.
    LetterTopicNotAuthorized,
    /// Every user may create a delegation token for another owner.
    TokenOwnerNotAuthorized,
    /// A client without the permission Describe is told that a topic does not exist.
    MissingTopicRevealed,
    /// The list of all topics has those that the client may not describe.
    HiddenTopicListed,
    /// DescribeDelegationToken lists tokens that the client may not describe.
    HiddenTokenListed,
    /// A consumer or streams group is described only to a client that may read its topics.
    GroupHiddenWithoutRead,
    /// An offset in a forbidden topic is refused, but stored.
    RefusedCommitStored,
    /// A forbidden change of a config is refused, but applied.
    RefusedConfigApplied,
    /// A filter of ACLs matches every operation and host.
    AclFilterTooWide,
    /// A node that starts skips the ACLs in its metadata log.
    AclsLostAtRestart,
    /// A task of Streams starts after the first fetch of its changelog.
    RestoreEndsEarly,
    /// A task of Streams does not wait for an empty input of which the broker has more records.
    LaggingInputNotAwaited,
    /// A stream thread saves its stores before its transaction is committed.
    StoreSavedBeforeCommit,
    /// A share partition that is loaded takes its accepted records for new ones.
    AcceptedRecordsForgotten,
    /// An acknowledgement is confirmed before the share coordinator has it.
    AcknowledgedBeforeStored,
    /// A record is given up one delivery before the limit.
    GivenUpEarly,
    /// The lock of a record ends at once.
    LockEndsEarly,
    /// The lock of a record does not end.
    LockEndless,
    /// A share partition that is loaded archives records whose dead letters may be missing.
    DeadLetterForgotten,
    /// A dead letter that is sent again has another producer.
    DeadLetterDoubled,
    /// The header of a dead letter has the group's name in place of the topic's.
    LetterNamesWrongTopic,
    /// A release is confirmed, but the share coordinator does not get it.
    ReleaseNotStored,
    /// A share coordinator that loads its log skips the releases in updates.
    ReleasesNotReplayed,
    /// A record is given up one delivery after the limit.
    GivenUpLate,
    /// A renewal is confirmed, but the lock does not start again.
    RenewalIgnored,
    /// A share group with `read_committed` gets the records of aborted transactions.
    AbortedRecordsShared,
    /// A member can acknowledge a record that another member holds.
    ForeignRecordAcknowledged,
    /// A member can acknowledge a record that no member holds.
    ReleasedRecordAcknowledged,
    /// A share session accepts every epoch.
    ShareSessionEpochIgnored,
    /// A broker opens more share sessions than its limit.
    ShareSessionLimitIgnored,
    /// Records stay locked when their consumer's connection closes.
    ClosedConnectionKeepsRecords,
    /// A share group with `share.auto.offset.reset=latest` starts at the earliest record.
    LatestStartsEarliest,
    /// A share group with `share.auto.offset.reset=by_duration` starts at the earliest record.
    DurationIgnored,
    /// Deliveries run ahead of the oldest unfinished record without a limit.
    LockLimitIgnored,
    /// A record is finished without a dead letter if the topic for letters is missing.
    LetterWithoutTopicDropped,
    /// Dead letters go to a topic that does not accept them.
    LetterTopicNotEnabled,
    /// A retry delay is the same after each delivery.
    RetryDelayNotDoubled,
    /// Records that wait for their time count toward the limit of locks.
    WaitingRecordsHoldUp,
    /// Records continue to wait when their kind of delay is switched off.
    DelayOutlivesConfig,
    /// A share group accepts a heartbeat with any member epoch.
    ShareMemberEpochIgnored,
    /// A share group takes one member more than its maximum size.
    ShareGroupSizeExceeded,
    /// The session of a share group's member never ends.
    SilentShareMemberStays,
    /// The offsets of a share group with members can be changed.
    ResetDespiteMembers,
    /// A share coordinator accepts a write with an old state epoch.
    OldStateEpochWrites,
    /// A share coordinator accepts a write with an old leader epoch.
    OldShareLeaderWrites,
    /// A share coordinator confirms a deletion, but keeps the state.
    ShareStateNotDeleted,
    /// A share group confirms the deletion of offsets that it does not have.
    MissingShareOffsetsDeleted,
    /// A share partition that is loaded ignores the retry delays of its records.
    DelayForgotten,
    /// A cleaned segment does not list the aborted transactions that began after the key map was full (KAFKA-13727).
    AbortedIndexEndsWithMap,
    /// The cleaner removes a marker whose key a record has too (KAFKA-14055).
    MarkerReplacedByKey,
    /// A marker does not postpone the expiry of its producer (KAFKA-9144).
    MarkerTimeIgnored,
    /// A truncation at the log end offset keeps a leader epoch without records (KAFKA-10706).
    EmptyEpochKept,
    /// The quorum's leader counts toward a majority after its removal from the voters (KAFKA-16530).
    RemovedLeaderCounted,
    /// A deposed group coordinator commits its writes by the high watermark that it has as a follower (KAFKA-20634).
    FollowerCommitsWrites,
    /// The new member id of a static member of a classic group is not written (KAFKA-10284).
    StaticMemberIdNotWritten,
    /// Offsets expire during a rebalance, by the subscriptions of the previous generation (KAFKA-13636).
    OffsetsExpireInRebalance,
    /// A share partition that is loaded skips the records between its stored batches (KAFKA-18494).
    StateGapsSkipped,
    /// A late write lowers the start offset in a share coordinator (Kafka pull request 23074).
    ShareStartMovesBack,
    /// The balancer keeps the mark of a move that has ended.
    MoveMarkKept,
    /// A drain leaves the replicas of pinned topics on the broker.
    PinnedTopicNotDrained,
    /// When the balancer reverts a move, it also drops the old replicas that the move was to replace.
    RevertDropsInSyncReplica,
    /// The balancer plans without the brokers' racks.
    MoveLosesRack,
    /// A new controller takes a finished move that still has its mark for a lost one, and runs it again.
    FinishedMoveRepeated,
    /// The balancer moves a partition that an operator is reassigning.
    ForeignReassignmentReplaced,
    /// The balancer moves the replicas of a pinned topic to even out the brokers.
    PinnedTopicMoved,
    /// A broker in maintenance keeps its leaderships.
    LeaderStaysInMaintenance,
    /// `retention.bytes` counts a segment twice if it is both local and remote (KAFKA-20732).
    UploadedBytesCountedTwice,
    /// Local retention deletes a segment whose upload has only begun.
    DeletedBeforeUploadEnds,
    /// A remote read lists only the aborted transactions whose markers are in its own segment.
    LaterAbortsIgnored,
    /// A follower that skips the remote segments does not install their producer snapshot.
    RemoteSnapshotNotInstalled,
    /// The objects of a segment are deleted before its deletion is committed.
    ObjectsDeletedEarly,
    /// The objects of a deleted topic stay in the bucket.
    DeletedTopicKeepsObjects,
    /// An upload counts as finished although a write has failed.
    FailedUploadFinished,
    /// A lookup by time searches only the local segments.
    RemoteTimesNotSearched,
    /// A fetch waits for a download although another of its partitions has local records.
    LocalRecordsWaitForBucket,
    /// A replica takes every finished remote segment for its own, also those of a leader that lost an unclean election.
    LineageIgnored,
    /// ListOffsets gives the first offset of the newest remote segment as the latest tiered offset.
    TieredOffsetIsSegmentStart,
    /// A leader carries out a mirror's Append at any position of its log.
    MirrorPositionIgnored,
    /// A mirror compares only the offsets of its copy and the source, not their histories.
    MirrorEpochIgnored,
    /// A producer may write to a copy that is being promoted.
    MirrorAcceptsProducers,
    /// A copy keeps a transaction open whose marker the source has deleted before it was copied.
    MirrorKeepsSkippedTransaction,
    /// A mirror commits a group's offset that is beyond the end of the copy.
    MirrorOffsetNotClamped,
    /// A coordinator that has not learned of an ending goes on to copy offsets.
    MirrorOffsetsAfterEnding,
    /// A promotion does not wait until the copy is complete.
    PromotionIgnoresLag,
    /// A promotion does not wait until the source gets no more records.
    PromotionIgnoresRecords,
    /// A promotion does not wait until the source's groups commit no more offsets.
    PromotionIgnoresCommits,
    /// A promotion does not wait for the source's open transactions.
    PromotionIgnoresTransactions,
    /// The end of a mirror does not abort the open transactions of the copy.
    EndingKeepsTransactions,
    /// The end of a mirror does not raise the leader epochs.
    EndingKeepsEpoch,
    /// A cluster with a mirror goes on to give out the producer ids that its source uses too.
    ProducerIdsNotSeparated,
}

#[cfg(feature = "planted")]
thread_local! {
    static CHOSEN: std::cell::Cell<u16> = const { std::cell::Cell::new(0) };
    /// For each bug, whether its condition has been evaluated since `plant`.
    static REACHED: [std::cell::Cell<bool>; 1024] = const { [const { std::cell::Cell::new(false) }; 1024] };
}

/// Activates `bug` on the current thread, replacing any bug that was active. `None` turns planted bugs off.
#[cfg(feature = "planted")]
pub fn plant(bug: Option<Planted>) {
    CHOSEN.set(bug.map_or(0, |bug| bug as u16));
    REACHED.with(|all| all.iter().for_each(|reached| reached.set(false)));
}

/// Whether this thread has reached the condition of `bug` since `plant`. If not, that bug would have changed nothing.
#[cfg(feature = "planted")]
pub fn is_reached(bug: Planted) -> bool {
    REACHED.with(|all| all[bug as usize].get())
}

#[cfg(feature = "planted")]
pub fn is_planted(bug: Planted) -> bool {
    REACHED.with(|all| all[bug as usize].set(true));
    CHOSEN.get() == bug as u16
}

#[cfg(not(feature = "planted"))]
#[inline(always)]
pub const fn is_planted(_: Planted) -> bool {
    false
}
