// Stands in place of a list whose feature the cluster has not turned on.

import { Card, CopyButton } from "../kit";

export function MissingSetting({ title, hint, settings }: { title: string; hint: string; settings?: string }) {
  return (
    <Card title={title} actions={settings && <CopyButton text={settings} />}>
      <p class="muted">{hint}</p>
      {settings && <pre>{settings}</pre>}
    </Card>
  );
}
