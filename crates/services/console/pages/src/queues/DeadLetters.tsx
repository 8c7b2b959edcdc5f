// The dead letters of a queue, and the buttons that resend their originals.

import type { Topic } from "../api/cluster";
import {
  ActionButton,
  api,
  Badge,
  Button,
  Card,
  Checkbox,
  type Column,
  common,
  Empty,
  FormDialog,
  formatNumber,
  formatTime,
  get,
  List,
  type Listed,
  refreshAll,
  Stat,
  send,
  showDialog,
  TopicLink,
  toast,
  useLoad,
  useQuery,
  Visible,
  withQuery,
} from "../kit";
import { OpenMessage } from "../messages/OpenMessage";
import { formatLetters, type Letter, type LetterCount, type Queue, type Resent } from "./api";
import { t } from "./texts";

type Letters = Listed<Letter> & { newest_ms: number | null };

const TONES = { waiting: "warn", resent: "good", copy_only: "warn", lost: "neutral" } as const;

const columns: Column<Letter>[] = [
  {
    title: t.time,
    sort: "time_ms",
    cell: (letter) => <time>{formatTime(letter.time_ms)}</time>,
  },
  { title: common.topic, sort: "topic", cell: (letter) => <TopicLink topic={letter.topic} /> },
  { title: common.partition, sort: "partition", isNumber: true, cell: (letter) => letter.partition },
  { title: common.offset, sort: "offset", isNumber: true, cell: (letter) => letter.offset },
  {
    title: t.deliveries,
    sort: "deliveries",
    isNumber: true,
    cell: (letter) => formatNumber(letter.deliveries),
  },
  { title: t.reason, sort: "reason", cell: (letter) => <Visible text={letter.reason} /> },
  { title: common.state, sort: "state", cell: ({ state }) => <Badge tone={TONES[state]}>{t.states[state]}</Badge> },
];

/** Tells the outcome, and throws if a letter has failed. */
async function resend(url: string, letters: { ids: string[] } | { until_ms: number }) {
  const { sent, already_resent, lost, failed, failure, remaining } = await send<Resent>(
    "POST",
    `${url}/resend`,
    letters,
  );
  const others = [
    already_resent > 0 && t.alreadyResent(already_resent),
    lost > 0 && t.lost(lost),
    remaining > 0 && t.remaining(remaining),
  ];
  const text = [t.resent(sent), ...others].filter(Boolean).join(" ");
  if (failed === 0) return toast(text, lost > 0 ? "bad" : "good");
  refreshAll();
  throw new Error(`${text} ${t.failed(failed)} ${failure}`);
}

export function DeadLettersTab({ queue: { id, dead_letter_topic: topic } }: { queue: Queue }) {
  const [unsent, setUnsent] = useQuery("unsent");
  const details = useLoad<Topic>(topic === null ? null : api`/topics/${topic}`, { refreshMs: 0 });
  // A resend writes a mark into the dead letter topic.
  const mayResend = details.data?.operations.includes("write");
  if (topic === null) return <NoTopic />;
  const url = api`/queues/${id}/dead-letters`;
  // The time keeps letters out that arrive while the dialog is open.
  const askAboutAll = async () => {
    const { total, newest_ms } = await get<Letters>(withQuery(url, { unsent: true, page_size: 1 }));
    if (newest_ms === null) return toast(t.nothingToResend);
    showDialog(
      <FormDialog title={t.resendAll} submit={t.resend} onSubmit={() => resend(url, { until_ms: newest_ms })}>
        <p>{t.resendAllWarning(total)}</p>
      </FormDialog>,
    );
  };
  const buttons = (letter: Letter) => {
    const [partition = 0, offset = 0] = letter.id.split(":").map(Number);
    const place = letter.state === "waiting" || letter.state === "resent" ? letter : { topic, partition, offset };
    // The message's own button would leave no mark, so the letter could be resent again.
    const resendButton = mayResend === true && (
      <ActionButton
        kind="quiet"
        writes
        disabled={letter.state === "resent" || letter.state === "lost"}
        action={() => resend(url, { ids: [letter.id] })}
      >
        {t.resend}
      </ActionButton>
    );
    return (
      <>
        <OpenMessage
          kind="quiet"
          topic={place.topic}
          partition={place.partition}
          offset={place.offset}
          resendButton={resendButton}
        >
          {t.open}
        </OpenMessage>
        {resendButton}
      </>
    );
  };
  const tools = (
    <>
      <Checkbox label={t.onlyUnsent} value={unsent === "true"} onChange={(isOn) => setUnsent(isOn ? "true" : "")} />
      {mayResend && (
        <ActionButton icon="send" writes action={askAboutAll}>
          {t.resendAll}
        </ActionButton>
      )}
      <Button kind="quiet" icon="refresh" label={t.refresh} onClick={refreshAll} />
    </>
  );
  return (
    <>
      <p class="muted">
        <TopicLink topic={topic} /> · {t.lettersHint}
      </p>
      {/* Each request reads the whole topic, and rows must not move under the pointer. */}
      <List
        url={withQuery(url, { unsent })}
        refreshMs={0}
        isStacked
        columns={[...columns, { title: "", isNumber: true, cell: buttons }]}
        rowKey={(letter) => letter.id}
        filters={tools}
        empty={<Empty title={t.noLetters} />}
      />
    </>
  );
}

function NoTopic() {
  return (
    <Card>
      <Empty title={t.noTopic}>{t.noTopicHint}</Empty>
      <pre>barnabas dead-letters setup --group GROUP</pre>
    </Card>
  );
}

/** The figure of the overview and of a queue's page. */
export function LettersStat({ letters, href }: { letters: LetterCount | null; href: string }) {
  if (letters === null) return null;
  const tone = letters.count > 0 ? "warn" : undefined;
  return <Stat label={t.letters} value={formatLetters(letters)} detail={t.lettersUnsent} tone={tone} href={href} />;
}
