// The plugins of the workers, by the system that they connect to.

import { useState } from "preact/hooks";
import {
  api,
  Badge,
  Card,
  common,
  Empty,
  LinkButton,
  type Listed,
  Loaded,
  SearchBox,
  ui,
  useLoad,
  withQuery,
} from "../kit";
import type { Plugin } from "./api";
import { CATALOG, entryOf } from "./catalog";
import { shortClass, translated } from "./parts";
import { t } from "./texts";

interface Offer extends Plugin {
  system: string;
  title: string;
  /** What a search looks through. */
  words: string;
}

export function usePlugins() {
  return useLoad<Listed<Plugin>>(withQuery(api`/connector-plugins`, { page_size: 1000 }), { refreshMs: 0 });
}

function offers(listed: Plugin[]): Offer[] {
  // Java's workers list a plugin once for each of its versions.
  const plugins = new Map(listed.map((plugin) => [plugin.class, plugin]));
  const known = CATALOG.flatMap(({ system, purpose, classes }) => {
    const plugin = classes.map((name) => plugins.get(name)).find(Boolean);
    return plugin
      ? [{ ...plugin, system: t.systems[system], title: t.purposes[purpose], words: classes.join(" ") }]
      : [];
  });
  const others = [...plugins.values()].filter((plugin) => !entryOf(plugin.class));
  return [
    ...known,
    ...others.map((plugin) => ({
      ...plugin,
      system: t.otherPlugins,
      title: shortClass(plugin.class),
      words: plugin.class,
    })),
  ];
}

export function Gallery() {
  const load = usePlugins();
  const [search, setSearch] = useState("");
  const href = (query: Record<string, string>) => withQuery(ui`/connectors`, { new: true, ...query });
  const isFound = ({ system, title, words }: Offer) =>
    `${system} ${title} ${words}`.toLowerCase().includes(search.trim().toLowerCase());
  return (
    <>
      <div class="toolbar">
        <SearchBox value={search} onChange={setSearch} placeholder={t.searchSystems} />
        <span class="spacer" />
        <LinkButton href={href({ view: "json" })}>{t.pasteJson}</LinkButton>
      </div>
      <Loaded load={load}>
        {({ items }) => {
          const systems = [...Map.groupBy(offers(items).filter(isFound), (offer) => offer.system)];
          if (systems.length === 0) return <Empty title={common.noMatch} />;
          return (
            <div class="gallery">
              {systems.map(([system, all]) => (
                <Card key={system} title={system}>
                  {all.map((offer) => (
                    <div key={offer.class} class="offer">
                      <a href={href({ plugin: offer.class })} title={offer.class}>
                        {offer.title}
                      </a>
                      <Badge tone={offer.kind === "source" ? "info" : "neutral"}>
                        {translated(t.kinds, offer.kind)}
                      </Badge>
                    </div>
                  ))}
                </Card>
              ))}
            </div>
          );
        }}
      </Loaded>
    </>
  );
}
