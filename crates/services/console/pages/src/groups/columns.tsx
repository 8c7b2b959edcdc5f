// The columns of a table of groups.

import type { GroupRow } from "../api/cluster";
import { Badge, type Column, common, formatNumber, formatSeconds, GroupLink } from "../kit";
import { t } from "./texts";

const TONES = { active: "good", idle: "neutral", slow: "warn", lagging: "bad" } as const;

export function StatusBadge({ status }: Pick<GroupRow, "status">) {
  return status ? <Badge tone={TONES[status]}>{t.statuses[status]}</Badge> : <Badge>{common.unknown}</Badge>;
}

export const groupColumns = {
  id: { title: common.group, sort: "id", cell: (group) => <GroupLink group={group.id} /> },
  status: { title: t.status, sort: "status", cell: (group) => <StatusBadge status={group.status} /> },
  kind: { title: t.kind, sort: "kind", isMinor: true, cell: (group) => t.kinds[group.kind] },
  state: { title: common.state, sort: "state", isMinor: true, cell: (group) => group.state },
  members: {
    title: t.members,
    sort: "members",
    isNumber: true,
    isMinor: true,
    cell: (group) => formatNumber(group.members),
  },
  topics: {
    title: common.topics,
    sort: "topics",
    isNumber: true,
    isMinor: true,
    cell: (group) => formatNumber(group.topics),
  },
  lag: { title: t.lag, hint: t.lagHint, sort: "lag", isNumber: true, cell: (group) => formatNumber(group.lag) },
  behind: {
    title: t.behind,
    hint: t.behindHint,
    sort: "lag_seconds",
    isNumber: true,
    isMinor: true,
    cell: (group) => formatSeconds(group.lag_seconds),
  },
} satisfies Record<string, Column<GroupRow>>;
