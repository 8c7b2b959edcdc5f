// All subjects, or how to get a registry.

import {
  api,
  Button,
  Card,
  type Column,
  Empty,
  HowToSet,
  isReadOnly,
  List,
  Loaded,
  Page,
  SchemaLink,
  showDialog,
  useLoad,
} from "../kit";
import { LevelDialog } from "./actions";
import { type Registry, type SubjectRow, TYPES } from "./api";
import { SchemaDialog } from "./SchemaDialog";
import { t } from "./texts";

/** The registry is asked about each row, so only the names can be sorted. */
const columns: Column<SubjectRow>[] = [
  { title: t.subject, sort: "subject", cell: (row) => <SchemaLink subject={row.subject} /> },
  { title: t.format, cell: (row) => (row.schema_type ? TYPES[row.schema_type] : "–") },
  { title: t.latestVersion, isNumber: true, cell: (row) => row.version ?? "–" },
  { title: t.id, isNumber: true, isMinor: true, cell: (row) => row.id ?? "–" },
  { title: t.compatibility, isMinor: true, cell: (row) => row.compatibility ?? "–" },
];

export function SubjectsPage() {
  const load = useLoad<Registry>(api`/schema-registry`, { refreshMs: 10_000 });
  const level = load.data?.compatibility;
  const register = (
    <Button kind="primary" icon="plus" writes onClick={() => showDialog(<SchemaDialog />)}>
      {t.registerSchema}
    </Button>
  );
  const actions = load.data?.is_configured && (
    <>
      {level && (
        <Button disabled={isReadOnly()} onClick={() => showDialog(<LevelDialog level={level} />)}>
          {t.globalLevel(level)}
        </Button>
      )}
      {register}
    </>
  );
  const none = (
    <Empty title={t.none} icon="schemas">
      {t.noneHint}
    </Empty>
  );
  return (
    <Page title={t.schemas} hint={t.hint} actions={actions}>
      <Loaded load={load}>
        {({ is_configured }) =>
          is_configured ? (
            <List
              url={api`/subjects`}
              columns={columns}
              rowKey={(row) => row.subject}
              defaultSort="subject"
              searchHint={t.search}
              refreshMs={10_000}
              empty={none}
            />
          ) : (
            <NoRegistry />
          )
        }
      </Loaded>
    </Page>
  );
}

function NoRegistry() {
  return (
    <Card>
      <Empty title={t.noRegistry} icon="schemas">
        {t.noRegistryHint}
      </Empty>
      <HowToSet
        purpose={t.inNode}
        settings={["barnabas.schema.registry.listener=127.0.0.1:8081"]}
        flag="--schema-registry"
        alone={false}
      />
      <HowToSet
        purpose={t.elsewhere}
        settings={["confluent.schema.registry.url=http://registry:8081"]}
        alone="--schema-registry-url http://registry:8081"
      />
    </Card>
  );
}
