// One subject: the schema of a version, all versions, and the differences between two.

import "./schemas.css";
import {
  api,
  Button,
  Card,
  type Column,
  CopyButton,
  common,
  Empty,
  Facts,
  formatNumber,
  formatTime,
  isReadOnly,
  LinkButton,
  List,
  type Listed,
  Loaded,
  Menu,
  Page,
  type PageProps,
  SchemaLink,
  Stat,
  Stats,
  showDialog,
  Table,
  Tabs,
  ui,
  useLoad,
  Visible,
  withQuery,
} from "../kit";
import { DeleteDialog, LevelDialog } from "./actions";
import { type Place, type Reference, type Subject, TYPES, type Version, type VersionRow } from "./api";
import { Differences } from "./Differences";
import { indented, linesOf } from "./indent";
import { Lines } from "./Lines";
import { SchemaDialog } from "./SchemaDialog";
import { t } from "./texts";
import { useVersion, VersionSelect } from "./versions";

const SCHEMA = { id: "schema", title: t.schema, component: SchemaTab };
const TABS = [
  SCHEMA,
  { id: "versions", title: t.versions, component: VersionsTab },
  { id: "differences", title: t.differences, component: Differences },
];
const parent = () => ({ title: t.schemas, href: ui`/schemas` });

export function SubjectPage({ params: { subject: name = "", tab } }: PageProps) {
  const load = useLoad<Subject>(api`/subjects/${name}`);
  const last = load.data?.versions.at(-1);
  const latest = useLoad<Version>(last === undefined ? null : api`/subjects/${name}/versions/${last}`, {
    refreshMs: 30_000,
  }).data;
  const current = TABS.find(({ id }) => id === tab) ?? SCHEMA;
  const tabs = TABS.map(({ id, title }) => ({ id, title, href: ui`/schemas/${name}/${id}` }));
  return (
    <Page title={name} parent={parent()} actions={load.data && <Actions subject={load.data} latest={latest} />}>
      <Loaded load={load}>
        {(subject) => (
          <>
            <Stats>
              <Stat label={t.format} value={latest ? TYPES[latest.schema_type] : "–"} />
              <Stat
                label={t.latestVersion}
                value={last}
                detail={t.versionCount(subject.versions.length)}
                href={ui`/schemas/${name}/versions`}
              />
              <Stat
                label={t.compatibility}
                value={subject.compatibility}
                detail={subject.has_own_compatibility ? t.ownLevel : t.inheritedLevel}
              />
            </Stats>
            <Tabs tabs={tabs} current={current.id} />
            <current.component key={name} subject={subject} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Actions({ subject, latest }: { subject: Subject; latest?: Version }) {
  const items = [
    {
      title: t.changeLevel,
      onSelect: () => showDialog(<LevelDialog subject={subject} level={subject.compatibility} />),
    },
    { title: t.deleteSubject, isDanger: true, onSelect: () => showDialog(<DeleteDialog subject={subject} />) },
  ];
  return (
    <>
      <Button
        kind="primary"
        icon={isReadOnly() ? "good" : "plus"}
        disabled={!latest}
        onClick={() => showDialog(<SchemaDialog latest={latest} />)}
      >
        {isReadOnly() ? t.check : t.newVersion}
      </Button>
      <Menu title={common.actions} items={items.map((item) => ({ ...item, writes: true }))} />
    </>
  );
}

const placeColumns: Column<Place>[] = [
  { title: t.subject, cell: ({ subject, version }) => <SchemaLink subject={subject} version={version} /> },
  { title: t.version, isNumber: true, cell: (place) => place.version },
];
const referenceColumns: Column<Reference>[] = [
  { title: common.name, cell: (row) => <Visible text={row.name} /> },
  ...placeColumns,
];
const placeKey = (place: Place) => `${place.version} ${place.subject}`;

function SchemaTab({ subject }: { subject: Subject }) {
  const choice = useVersion(subject, "version", subject.versions.at(-1));
  return (
    <>
      <div class="toolbar">
        <VersionSelect label={t.version} choice={choice} />
        <span class="spacer" />
        {choice.load.data && <CopyButton text={choice.load.data.schema}>{common.copy}</CopyButton>}
      </div>
      <Loaded load={choice.load}>{(version) => <OneVersion version={version} />}</Loaded>
    </>
  );
}

function OneVersion({ version }: { version: Version }) {
  const { references, referenced_by, metadata, rule_set } = version;
  const json = (title: string, value: object | null) =>
    value && (
      <Card title={title}>
        <pre>
          <Visible text={indented(JSON.stringify(value))} multiline />
        </pre>
      </Card>
    );
  return (
    <>
      <Card>
        <Lines
          label={t.schema}
          lines={linesOf(version.schema).map((text, index) => ({ text, numbers: [index + 1] }))}
        />
        <Facts
          facts={[
            [t.id, version.id],
            [t.registered, formatTime(version.registered_at)],
            ["GUID", <small key="guid">{version.guid ?? "–"}</small>],
          ]}
        />
      </Card>
      {references.length > 0 && (
        <Card title={t.references}>
          <Table columns={referenceColumns} rows={references} rowKey={(row) => row.name} />
        </Card>
      )}
      {referenced_by.length > 0 && (
        <Card title={t.referencedBy}>
          <Table columns={placeColumns} rows={referenced_by} rowKey={placeKey} />
        </Card>
      )}
      {json(t.metadata, metadata)}
      {json(t.rules, rule_set)}
    </>
  );
}

function VersionsTab({ subject }: { subject: Subject }) {
  const name = subject.subject;
  const actions = ({ version }: VersionRow) => (
    <>
      {version !== subject.versions[0] && (
        <LinkButton kind="quiet" href={withQuery(ui`/schemas/${name}/differences`, { to: version })}>
          {t.changes}
        </LinkButton>
      )}
      <Button kind="quiet" writes onClick={() => showDialog(<DeleteDialog subject={subject} version={version} />)}>
        {common.delete}
      </Button>
    </>
  );
  const columns: Column<VersionRow>[] = [
    {
      title: t.version,
      sort: "version",
      cell: ({ version }) => (
        <SchemaLink subject={name} version={version}>
          {t.versionOf(version)}
        </SchemaLink>
      ),
    },
    { title: t.id, isNumber: true, cell: (row) => row.id ?? "–" },
    { title: t.format, isMinor: true, cell: (row) => (row.schema_type ? TYPES[row.schema_type] : "–") },
    { title: t.references, isNumber: true, isMinor: true, cell: (row) => formatNumber(row.references.length) },
    { title: t.registered, isMinor: true, cell: (row) => formatTime(row.registered_at) },
    { title: "", isNumber: true, cell: actions },
  ];
  return (
    <List
      url={api`/subjects/${name}/versions`}
      columns={columns}
      rowKey={(row) => row.version}
      defaultSort="-version"
      refreshMs={10_000}
    />
  );
}

/** A message names its schema by an id, which several subjects can share. */
export function SchemaIdPage({ params: { id = "" } }: PageProps) {
  return (
    <Page title={`${t.id} ${id}`} hint={t.idHint} parent={parent()}>
      <Loaded load={useLoad<Listed<Place>>(api`/schema-ids/${id}`)}>
        {({ items }) => (
          <Table columns={placeColumns} rows={items} rowKey={placeKey} empty={<Empty title={t.unusedId} />} />
        )}
      </Loaded>
    </Page>
  );
}
