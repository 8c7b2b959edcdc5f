// The page that creates a connector.

import { api, common, navigate, Page, send, toast, ui, useQuery } from "../kit";
import { ConfigForm } from "./ConfigForm";
import type { Draft } from "./draft";
import { t } from "./texts";

export function NewConnectorPage() {
  const [plugin, setPlugin] = useQuery("plugin");
  const create = async ({ config, initial_state }: Draft) => {
    const name = config.name?.trim() ?? "";
    await send("POST", api`/connectors`, { name, config: { ...config, name }, initial_state });
    toast(t.created(name));
    navigate(ui`/connectors/${name}`);
  };
  return (
    <Page title={t.create} parent={{ title: t.connectors, href: ui`/connectors` }}>
      <ConfigForm
        initial={plugin ? { "connector.class": plugin } : {}}
        onPlugin={setPlugin}
        submit={common.create}
        onSubmit={create}
        onCancel={() => navigate(ui`/connectors`)}
      />
    </Page>
  );
}
