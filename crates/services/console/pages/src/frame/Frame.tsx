// What surrounds every page: the sidebar with the cluster switch, and the top bar.

import { type ComponentChildren, Fragment } from "preact";
import { useRef, useState } from "preact/hooks";
import {
  ActionButton,
  Badge,
  Button,
  currentCluster,
  Icon,
  Select,
  send,
  ui,
  useAddress,
  Visible,
  withQuery,
} from "../kit";
import { offeredEntries } from "../kit/registry";
import { pageAddress } from "../kit/router";
import type { Cluster, Me } from "../kit/session";
import { Preferences } from "./Preferences";
import { SearchButton } from "./Search";
import { t } from "./texts";

export function Frame({ me, children }: { me: Me; children: ComponentChildren }) {
  const address = useAddress();
  const main = useRef<HTMLElement>(null);
  // On a narrow screen the sidebar is open only until the address changes.
  const [openedAt, setOpenedAt] = useState<URL>();
  const isOpen = openedAt === address;
  const logOut = async () => {
    // After a single sign-on, the provider has a session too.
    const next = await send<{ url: string } | undefined>("POST", "/api/logout");
    if (next) location.assign(next.url);
    else location.reload();
  };
  return (
    <div class="frame">
      <button type="button" class="button skip" onClick={() => main.current?.focus()}>
        {t.skip}
      </button>
      <aside class={isOpen ? "sidebar open" : "sidebar"}>
        <a class="brand" href={ui`/`}>
          <img src="/ui/assets/icon.svg" alt="" />
          Barnabas
        </a>
        <ClusterSwitch me={me} />
        <Navigation section={`/${address.pathname.split("/")[2] ?? ""}`} />
        <a class="licences muted" href="/ui/assets/licences.txt" target="_blank" rel="noopener">
          {t.licences}
        </a>
      </aside>
      <header class="top-bar">
        <span class="menu-switch">
          <Button
            kind="quiet"
            icon={isOpen ? "close" : "menu"}
            label={t.menu}
            onClick={() => setOpenedAt(isOpen ? undefined : address)}
          />
        </span>
        {currentCluster()?.cluster_id && <SearchButton />}
        <span class="spacer" />
        {me.is_read_only && <Badge>{t.readOnly}</Badge>}
        <Preferences />
        {me.principal !== null && (
          <>
            <span class="minor">
              <Visible text={me.principal.replace(/^User:/, "")} />
            </span>
            <ActionButton kind="quiet" action={logOut}>
              {t.logOut}
            </ActionButton>
          </>
        )}
      </header>
      <main ref={main} tabIndex={-1}>
        {children}
      </main>
    </div>
  );
}

/** The cluster of a node has the product's name, which already stands above it. */
function labelOf({ name, error }: Cluster): string {
  if (name !== "Barnabas") return name;
  return error === null ? t.connected : t.notConnected;
}

export function ClusterSwitch({ me }: { me: Me }) {
  const cluster = currentCluster();
  const options = me.clusters.map(
    ({ name, error, needs_login }) => [name, error === null || needs_login ? name : `${name} ⚠`] as const,
  );
  const open = (name: string) => location.assign(withQuery("/ui/", { cluster: name }));
  return (
    <div class="cluster">
      <span class={`dot ${cluster?.error === null ? "good" : cluster?.needs_login ? "neutral" : "bad"}`} />
      {cluster && options.length === 1 ? (
        <span title={cluster.cluster_id ?? ""}>{labelOf(cluster)}</span>
      ) : (
        <Select aria-label={t.cluster} value={cluster?.name ?? ""} options={options} onChange={open} />
      )}
    </div>
  );
}

function Navigation({ section }: { section: string }) {
  const current = offeredEntries().find(({ path }) => path === section)?.tabOf ?? section;
  const entries = offeredEntries().filter(({ tabOf }) => tabOf === undefined);
  return (
    <nav aria-label={t.pages}>
      {entries.map(({ title, icon, path, group }, index) => (
        <Fragment key={path}>
          {group && group !== entries[index - 1]?.group && <small class="muted">{t.groups[group]}</small>}
          <a href={pageAddress(path)} aria-current={path === current ? "page" : undefined}>
            <Icon name={icon} />
            {title}
          </a>
        </Fragment>
      ))}
    </nav>
  );
}
