// The alerts that have begun, the rules, and the receivers with their test buttons.

import {
  ActionButton,
  api,
  Badge,
  Card,
  type Column,
  Empty,
  formatAgo,
  formatDuration,
  formatNumber,
  HowToSet,
  List,
  Loaded,
  language,
  Notice,
  Page,
  send,
  Table,
  toast,
  useLoad,
  Visible,
} from "../kit";
import { t } from "./texts";

interface Alert {
  rule: string;
  subject: string;
  state: keyof typeof t.states;
  since_ms: number;
  text: string;
  text_zh: string;
  told: string;
}

interface Rule {
  name: string;
  kind: keyof typeof t.conditions;
  patterns: string[];
  limit: number;
  for_ms: number;
  to: string[];
}

interface Receiver {
  name: string;
  kind: string;
  failure: string | null;
}

const EXAMPLE = `receiver.ops.type=slack
receiver.ops.url=https://hooks.slack.com/services/...

rule.down.type=offline
rule.behind.type=lag
rule.behind.records=10000`;

const TONES = { waiting: "warn", firing: "bad", over: "good" } as const;

const ALERTS: Column<Alert>[] = [
  { title: t.state, sort: "state", cell: ({ state }) => <Badge tone={TONES[state]}>{t.states[state]}</Badge> },
  { title: t.what, sort: "text", cell: (row) => <Visible text={language === "en" ? row.text : row.text_zh} /> },
  { title: t.rule, sort: "rule", cell: (row) => <Visible text={row.rule} /> },
  { title: t.since, sort: "since_ms", cell: (row) => formatAgo(row.since_ms) },
  { title: t.told, isMinor: true, cell: (row) => <Visible text={row.told || "–"} /> },
];

const RULES: Column<Rule>[] = [
  { title: t.rule, cell: (rule) => <Visible text={rule.name} /> },
  { title: t.condition, cell: (rule) => t.conditions[rule.kind](formatNumber(rule.limit), rule.patterns.join(", ")) },
  { title: t.lasting, isMinor: true, cell: (rule) => (rule.for_ms > 0 ? formatDuration(rule.for_ms) : "–") },
  { title: t.receivers, isMinor: true, cell: (rule) => <Visible text={rule.to.join(", ")} /> },
];

async function test(receiver: string) {
  await send("POST", api`/alerts/test`, { receiver });
  toast(t.sent(receiver));
}

const RECEIVERS: Column<Receiver>[] = [
  { title: t.receiver, cell: ({ name }) => <Visible text={name} /> },
  { title: t.kind, isMinor: true, cell: ({ kind }) => kind },
  {
    title: t.failure,
    cell: ({ failure }) =>
      failure ? (
        <Badge tone="bad">
          <Visible text={failure} />
        </Badge>
      ) : (
        "–"
      ),
  },
  {
    title: "",
    cell: ({ name }) => (
      <ActionButton writes needs={["alter"]} icon="send" action={() => test(name)}>
        {t.test}
      </ActionButton>
    ),
  },
];

export function AlertsPage() {
  const load = useLoad<{ rules: Rule[]; receivers: Receiver[]; is_file_refused: boolean; file_error: string | null }>(
    api`/alerts/settings`,
  );
  return (
    <Page title={t.title} hint={t.hint}>
      <Loaded load={load}>
        {({ rules, receivers, is_file_refused, file_error }) =>
          receivers.length === 0 ? (
            <Card title={t.notConfigured}>
              <p>{t.howTo}</p>
              <pre class="mono">{EXAMPLE}</pre>
              <HowToSet
                purpose={t.nameIt}
                settings={["barnabas.alerts.file=alerts.properties"]}
                alone="--alerts alerts.properties"
              />
            </Card>
          ) : (
            <>
              {is_file_refused && (
                <Notice tone="bad" title={t.fileRefused}>
                  <p>{t.earlierStay}</p>
                  {file_error && <Visible text={file_error} />}
                </Notice>
              )}
              <List<Alert>
                url={api`/alerts`}
                columns={ALERTS}
                rowKey={(row) => `${row.rule} ${row.subject}`}
                defaultSort="-since_ms"
                empty={<Empty title={t.quiet} icon="good" />}
              />
              <Card title={t.rules}>
                <Table columns={RULES} rows={rules} rowKey={(rule) => rule.name} />
              </Card>
              <Card title={t.receivers}>
                <Table columns={RECEIVERS} rows={receivers} rowKey={(receiver) => receiver.name} />
              </Card>
            </>
          )
        }
      </Loaded>
    </Page>
  );
}
