// The page that creates a connector: first the gallery, then the form.

import { api, common, navigate, Page, send, toast, ui, useQuery, withQuery } from "../kit";
import { ConfigForm } from "./ConfigForm";
import { entryOf, proposedEntry } from "./catalog";
import type { Draft } from "./draft";
import { Gallery } from "./Gallery";
import { shortClass } from "./parts";
import { t } from "./texts";

async function create({ config, initial_state }: Draft) {
  const name = config.name?.trim() ?? "";
  await send("POST", api`/connectors`, { name, config: { ...config, name }, initial_state });
  toast(t.created(name));
  navigate(ui`/connectors/${name}`);
}

export function NewConnectorPage() {
  const [plugin, setPlugin] = useQuery("plugin");
  const [view] = useQuery("view");
  if (!plugin && view !== "json")
    return (
      <Page title={t.create} hint={t.hint} parent={{ title: t.connectors, href: ui`/connectors` }}>
        <Gallery />
      </Page>
    );
  const entry = entryOf(plugin);
  const title = entry
    ? t.titleOf(t.systems[entry.system], t.purposes[entry.purpose])
    : shortClass(plugin) || t.pasteJson;
  return (
    <Page title={title} parent={{ title: t.create, href: withQuery(ui`/connectors`, { new: true }) }}>
      <ConfigForm
        key={plugin}
        initial={plugin ? { "connector.class": plugin, ...proposedEntry(plugin)?.start } : {}}
        onPlugin={setPlugin}
        submit={common.create}
        onSubmit={create}
        onCancel={() => navigate(ui`/connectors`)}
      />
    </Page>
  );
}
