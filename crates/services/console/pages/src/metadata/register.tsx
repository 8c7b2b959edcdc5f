// The page Metadata: one directory of the tree at a time, with the path to it.

import { Fragment } from "preact";
import {
  addPage,
  addSidebarEntry,
  api,
  common,
  Empty,
  Icon,
  List,
  Page,
  ui,
  useQuery,
  Visible,
  withQuery,
} from "../kit";
import { t } from "./texts";

interface Entry {
  name: string;
  path: string;
  /** Null for a directory. */
  value: string | null;
}

function hrefOf(path: string): string {
  return withQuery(ui`/metadata`, { path });
}

function nameOf(step: string): string {
  return step === "%" ? "" : step.replaceAll("%2F", "/").replaceAll("%25", "%");
}

function Trail({ path }: { path: string }) {
  const steps = path.split("/").filter(Boolean);
  return (
    <nav class="row mono" aria-label={t.path}>
      <a href={hrefOf("")}>{t.root}</a>
      {steps.map((step, index) => (
        <Fragment key={index}>
          <span class="muted">/</span>
          <a href={hrefOf(`/${steps.slice(0, index + 1).join("/")}`)}>
            <Visible text={nameOf(step)} />
          </a>
        </Fragment>
      ))}
    </nav>
  );
}

function Name({ entry }: { entry: Entry }) {
  if (entry.value !== null) return <Visible text={entry.name} />;
  return (
    <a class="row" href={hrefOf(entry.path)}>
      <Icon name="right" />
      <Visible text={entry.name} />
    </a>
  );
}

function MetadataPage() {
  const [path] = useQuery("path");
  return (
    <Page title={t.metadata} hint={t.hint}>
      <Trail path={path} />
      <List<Entry>
        key={path}
        url={withQuery(api`/metadata`, { path })}
        refreshMs={30_000}
        rowKey={(entry) => entry.path}
        empty={<Empty title={t.empty} icon="metadata" />}
        columns={[
          { title: common.name, sort: "name", cell: (entry) => <Name entry={entry} /> },
          {
            title: t.value,
            cell: ({ value }) =>
              value !== null && (
                <span class="mono">
                  <Visible text={value} />
                </span>
              ),
          },
        ]}
      />
    </Page>
  );
}

addPage("/metadata", MetadataPage);
addSidebarEntry({
  title: t.metadata,
  icon: "metadata",
  path: "/metadata",
  group: "cluster",
  order: 55,
  needs: ["describe"],
});
