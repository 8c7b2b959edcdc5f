// What the list of brokers and the page of one broker both show.

import type { BrokerRow } from "../api/cluster";
import type { Intent } from "../balancing/api";
import { IntentBadge, isInMaintenance } from "../balancing/parts";
import { Badge, formatBytes, Progress } from "../kit";
import { t } from "./texts";

export function addressOf({ host, port }: BrokerRow): string {
  if (host === null) return "–";
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

export function StateBadges({
  online,
  unreachable,
  controller,
  intent,
}: {
  online: boolean;
  unreachable?: boolean;
  controller?: boolean | null;
  intent?: Intent;
}) {
  const offlineTone = isInMaintenance(intent) ? "neutral" : "bad";
  return (
    <span class="row">
      <Badge tone={online ? "good" : offlineTone}>{online ? t.online : unreachable ? t.unreachable : t.offline}</Badge>
      {controller && <Badge tone="info">{t.controller}</Badge>}
      {intent && <IntentBadge intent={intent} />}
    </span>
  );
}

export function DiskUse({ disk_total, disk_usable }: Pick<BrokerRow, "disk_total" | "disk_usable">) {
  if (!disk_total || disk_usable === null) return "–";
  const used = 1 - disk_usable / disk_total;
  return (
    <>
      <small class="muted">{t.free(formatBytes(disk_usable), formatBytes(disk_total))}</small>
      <Progress label={t.disk} fraction={used} tone={used > 0.95 ? "bad" : used > 0.85 ? "warn" : "info"} />
    </>
  );
}
