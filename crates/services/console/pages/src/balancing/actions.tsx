// The menu of one broker.

import { type MenuItem, may, navigate, showDialog, ui } from "../kit";
import type { Intent } from "./api";
import { RemoveBroker, StartMaintenance } from "./jobDialogs";
import { ReplaceNode } from "./nodeDialogs";
import { t } from "./texts";

export function brokerActions(id: number, intent: Intent): MenuItem[] {
  if (!may("alter", "alter_configs")) return [];
  const replace = { title: t.replaceNode, writes: true, onSelect: () => showDialog(<ReplaceNode broker={id} />) };
  if (intent !== "active") return [{ title: t.showProgress, onSelect: () => navigate(ui`/balancing`) }, replace];
  return [
    { title: t.startMaintenance, writes: true, onSelect: () => showDialog(<StartMaintenance broker={id} />) },
    replace,
    { title: t.removeBroker, writes: true, isDanger: true, onSelect: () => showDialog(<RemoveBroker broker={id} />) },
  ];
}
