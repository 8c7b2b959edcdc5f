// What the list of brokers and the page of one broker both show.

import type { BrokerRow } from "../api/cluster";
import { Badge, formatBytes, Progress } from "../kit";
import { t } from "./texts";

export function addressOf({ host, port }: BrokerRow): string {
  if (host === null) return "–";
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

export function StateBadges({ online, controller }: { online: boolean; controller?: boolean }) {
  return (
    <span class="row">
      <Badge tone={online ? "good" : "bad"}>{online ? t.online : t.offline}</Badge>
      {controller && <Badge tone="info">{t.controller}</Badge>}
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
