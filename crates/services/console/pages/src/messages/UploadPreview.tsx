// The first messages that a file would give. The server reads the whole file as for sending, so mistakes show too.

import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { api, ErrorNotice, Notice, request, Spinner, Table, visibleText } from "../kit";
import { type Message, postOf } from "./api";
import { bodyOf, type Draft } from "./draft";
import { KeyPreview, ValuePreview } from "./Preview";
import { t } from "./texts";

/** Each preview uploads the file, so it waits until the user pauses. */
const PAUSE_MS = 400;

interface Previewed {
  count: number;
  messages: Message[];
  schema: string | null;
  warnings: string[];
}

interface Props {
  topic: string;
  draft: Draft;
  title: (previewed: Previewed) => string;
  /** The title of an error. */
  failure: string;
  onShown?: (draft: Draft) => void;
  children: (messages: Message[]) => ComponentChildren;
}

export function UploadPreview({ topic, draft }: { topic: string; draft: Draft }) {
  const title = ({ count, messages, schema }: Previewed) => t.previewOf(count, messages.length, schema);
  return (
    <ServerPreview topic={topic} draft={draft} title={title} failure={t.previewFailed}>
      {(messages) => (
        <Table
          rows={messages}
          rowKey={(message) => messages.indexOf(message)}
          columns={[
            { title: t.key, cell: (message) => <KeyPreview message={message} /> },
            { title: t.value, cell: (message) => <ValuePreview message={message} /> },
          ]}
        />
      )}
    </ServerPreview>
  );
}

/** The messages that the server makes of a draft, with its warnings, or its refusal. */
export function ServerPreview({ topic, draft, title, failure, onShown, children }: Props) {
  const [last, setLast] = useState<{ draft?: Draft; data?: Previewed; error?: unknown }>({});
  useEffect(() => {
    const running = new AbortController();
    const load = async () => {
      const init = { ...postOf(await bodyOf(draft)), signal: running.signal };
      setLast({ draft, data: await (await request(api`/topics/${topic}/drafts/preview`, init)).json() });
    };
    const fail = (error: unknown) => running.signal.aborted || setLast({ draft, error });
    const timer = setTimeout(() => load().catch(fail), PAUSE_MS);
    return () => {
      clearTimeout(timer);
      running.abort();
    };
  }, [topic, draft]);
  useEffect(() => last.draft && onShown?.(last.draft), [last]);
  const { data, error } = last;
  if (last.draft !== draft) return <Spinner />;
  if (!data) return <ErrorNotice error={error} title={failure} />;
  return (
    <section class="stack messages" aria-label={t.preview}>
      <strong>{visibleText(title(data))}</strong>
      {data.warnings.map((warning) => (
        <Notice tone="warn" key={warning}>
          {visibleText(warning)}
        </Notice>
      ))}
      {children(data.messages)}
    </section>
  );
}
