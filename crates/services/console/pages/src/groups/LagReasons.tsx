// Why a group lags, in words, with what to do about it.

import type { Group, LagFinding } from "../api/cluster";
import { formatRate, formatSeconds, Joined, Notice, TopicLink, Visible } from "../kit";
import { t } from "./texts";

function words(finding: LagFinding, group: Group): [tone: "bad" | "warn" | "info", title: string, advice: string] {
  switch (finding.kind) {
    case "no_members":
      if (group.connector !== null) return ["warn", t.connectorStands, t.connectorStandsAdvice];
      return ["warn", t.noMembers, t.noMembersAdvice];
    case "rebalancing":
      return ["warn", t.rebalancing, t.rebalancingAdvice];
    case "partitions_unassigned":
      return ["warn", t.unassigned(finding.count), t.unassignedAdvice];
    case "partitions_offline":
      return ["bad", t.offline(finding.count), t.offlineAdvice];
    case "stuck":
      return [
        "bad",
        t.stuck(finding.client_id, formatSeconds(finding.seconds)),
        t.stuckAdvice(finding.topic, finding.partition, finding.offset),
      ];
    case "too_slow":
      return [
        "warn",
        t.tooSlow(formatRate(finding.read_per_second), formatRate(finding.written_per_second)),
        finding.members < finding.partitions ? t.addConsumers(finding.partitions) : t.addPartitions,
      ];
    case "catching_up":
      return ["info", t.catchingUp, t.catchingUpAdvice(formatSeconds(finding.seconds_left))];
    case "one_partition":
      return [
        "info",
        t.onePartition(finding.topic, finding.partition, Math.round(finding.percent)),
        t.onePartitionAdvice,
      ];
    case "records_lost":
      return ["bad", t.lost(finding.count), t.lostAdvice];
    case "members_idle":
      return ["info", t.idle(finding.count), t.idleAdvice];
    case "no_commits":
      return ["info", t.noCommits(finding.count), t.noCommitsAdvice];
  }
}

export function LagReasons({ group }: { group: Group }) {
  const { findings } = group;
  if (findings.length === 0) return null;
  return (
    <div class="stack tight">
      {findings.map((finding) => {
        const [tone, title, advice] = words(finding, group);
        const topics = "topics" in finding ? finding.topics : "topic" in finding ? [finding.topic] : [];
        return (
          <Notice key={finding.kind} tone={tone} title={<Visible text={title} />}>
            <p>{advice}</p>
            <Joined items={topics} each={(topic) => <TopicLink topic={topic} />} />
          </Notice>
        );
      })}
    </div>
  );
}
