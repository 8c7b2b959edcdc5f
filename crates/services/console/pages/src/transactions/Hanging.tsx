// The search for hanging transactions. It asks every partition, so it runs only when the user starts it.

import { useState } from "preact/hooks";
import type { HangingRow } from "../api/cluster";
import {
  api,
  Button,
  type Column,
  ConfirmDialog,
  common,
  Empty,
  Field,
  formatAgo,
  formatNumber,
  formatSeconds,
  List,
  NumberInput,
  refreshAll,
  send,
  setQuery,
  showDialog,
  TextInput,
  TopicLink,
  toast,
  useQuery,
  withQuery,
} from "../kit";
import { t } from "./texts";

const columns: Column<HangingRow>[] = [
  { title: common.topic, sort: "topic", cell: (row) => <TopicLink topic={row.topic} /> },
  { title: common.partition, sort: "partition", isNumber: true, cell: (row) => row.partition },
  { title: t.producer, sort: "producer_id", isNumber: true, isMinor: true, cell: (row) => row.producer_id },
  { title: t.startOffset, isNumber: true, isMinor: true, cell: (row) => formatNumber(row.start_offset) },
  {
    title: t.lastWrite,
    sort: "last_write_at",
    isNumber: true,
    isMinor: true,
    cell: (row) => formatAgo(row.last_write_at),
  },
  { title: t.openFor, sort: "open_seconds", isNumber: true, cell: (row) => formatSeconds(row.open_seconds) },
  {
    title: "",
    isNumber: true,
    cell: (row) => (
      <Button writes needs={["alter"]} onClick={() => showDialog(<AbortHanging {...row} />)}>
        {t.abort}
      </Button>
    ),
  },
];

export function Hanging() {
  const [askedTopic] = useQuery("topic");
  const [askedMinutes] = useQuery("minutes");
  const [topic, setTopic] = useState(askedTopic);
  const [minutes, setMinutes] = useState<number | null>(Number(askedMinutes || 15));
  const find = (event: Event) => {
    event.preventDefault();
    if (topic.trim() === askedTopic && String(minutes) === askedMinutes) refreshAll();
    else setQuery({ topic: topic.trim(), minutes, page: null });
  };
  const url = withQuery(api`/transactions/hanging`, {
    topic: askedTopic,
    older_than_seconds: Number(askedMinutes) * 60,
  });
  return (
    <>
      <p class="muted">{t.hangingHint}</p>
      <form class="toolbar" onSubmit={find}>
        <Field label={common.topic}>
          <TextInput value={topic} onChange={setTopic} placeholder={t.allTopics} />
        </Field>
        <Field label={t.minutes}>
          <NumberInput required min={0} value={minutes} onChange={setMinutes} />
        </Field>
        <Button type="submit" kind="primary" icon="search">
          {t.find}
        </Button>
      </form>
      {askedMinutes !== "" && (
        <List
          key={url}
          url={url}
          refreshMs={0}
          columns={columns}
          rowKey={(row) => `${row.topic} ${row.partition} ${row.start_offset}`}
          empty={<Empty title={t.noneHanging} icon="good" />}
        />
      )}
    </>
  );
}

function AbortHanging({ topic, partition, start_offset }: HangingRow) {
  const abort = async () => {
    await send("POST", api`/transactions/hanging/abort`, { topic, partition, start_offset });
    toast(t.aborted);
  };
  return (
    <ConfirmDialog title={t.abortTransaction} submit={t.abortTransaction} onSubmit={abort}>
      {t.abortHangingWarning(topic, partition, start_offset)}
    </ConfirmDialog>
  );
}
