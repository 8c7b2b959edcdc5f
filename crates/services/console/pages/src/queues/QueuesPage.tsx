// All share groups, those with the most lag first.

import {
  api,
  type Column,
  common,
  Empty,
  formatNumber,
  HiddenGroups,
  List,
  mayMissGroups,
  Page,
  ui,
  Visible,
} from "../kit";
import { formatLetters, type QueueRow } from "./api";
import { figureColumns } from "./tabs";
import { t } from "./texts";

const name = ({ id }: QueueRow) => (
  <a href={ui`/queues/${id}`}>
    <Visible text={id} />
  </a>
);

function LettersLink({ queue: { id, dead_letters } }: { queue: QueueRow }) {
  const text = formatLetters(dead_letters);
  return dead_letters?.count ? <a href={ui`/queues/${id}/dead-letters`}>{text}</a> : text;
}

const columns: Column<QueueRow>[] = [
  { title: t.group, sort: "id", cell: name },
  { title: common.state, sort: "state", isMinor: true, cell: (row) => row.state },
  { title: t.consumers, sort: "consumers", isNumber: true, isMinor: true, cell: (row) => formatNumber(row.consumers) },
  ...figureColumns,
  {
    title: t.letters,
    hint: t.lettersUnsent,
    sort: "dead_letters",
    isNumber: true,
    cell: (row) => <LettersLink queue={row} />,
  },
];

export function QueuesPage() {
  const none = mayMissGroups() ? (
    <Empty title={common.noneVisible} icon="queues" />
  ) : (
    <Empty
      title={t.none}
      icon="queues"
      action={<pre>kafka-console-share-consumer.sh --bootstrap-server HOST:9092 --topic jobs --group workers</pre>}
    >
      {t.noneHint}
    </Empty>
  );
  return (
    <Page title={t.queues} hint={t.hint}>
      <HiddenGroups />
      <List
        url={api`/queues`}
        isCached
        columns={columns}
        rowKey={(row) => row.id}
        defaultSort="-lag"
        searchHint={t.search}
        empty={none}
      />
    </Page>
  );
}
