// Stands in place of a list whose feature the cluster has not turned on.

import { Card, HowToSet } from "../kit";
import { t } from "./texts";

export function MissingSetting({ title, hint, settings }: { title: string; hint: string; settings?: string[] }) {
  return (
    <Card title={title}>
      <p class="muted">{hint}</p>
      {settings && <HowToSet purpose={t.onEachNode} settings={settings} />}
    </Card>
  );
}
