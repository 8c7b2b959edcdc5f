// The topics in which a service keeps its state. The server recognizes their names, and this file their records.

import { useEffect, useState } from "preact/hooks";
import type { TopicRow } from "../api/cluster";
import { Notice } from "../kit";
import { type Message, sampleOf } from "../messages/api";
import { t } from "./texts";

type Owner = keyof typeof t.owners;

const BY_KEY: [RegExp, Owner][] = [
  [/^\{.*"keytype": ?"(SCHEMA|CONFIG|MODE|NOOP|DELETE_SUBJECT|CLEAR_SUBJECT)"/, "registry"],
  [/^(session-key$|target-state-|tasks-fencing-)/, "connect_configs"],
  [/^status-(connector|task|topic)-/, "connect_status"],
  [/^\["[^"]+",\{.*\}\]$/, "connect_offsets"],
];

function ownerByRecord({ key, value }: Message): Owner | undefined {
  const text = value?.text ?? "";
  if (key?.text.startsWith("connector-") && text.startsWith('{"properties"')) return "connect_configs";
  if (/^\{\s*"source"\s*:[^}]*\},\s*"position"\s*:/.test(text)) return "history";
  return BY_KEY.find(([pattern]) => pattern.test(key?.text ?? ""))?.[1];
}

async function ownerOf(name: string, signal: AbortSignal): Promise<Owner | undefined> {
  return (await sampleOf(name, signal)).map(ownerByRecord).find(Boolean);
}

/** `isKnown` is false while the topic's records are being read. */
export function useOwner({ name: topic, owner, operations }: TopicRow): { owner?: Owner; isKnown: boolean } {
  const named = owner ?? undefined;
  const [found, setFound] = useState<{ owner?: Owner; isKnown: boolean }>({
    owner: named,
    isKnown: named !== undefined || !operations.includes("read"),
  });
  useEffect(() => {
    if (found.isKnown) return;
    // A topic whose leader is gone must still be deletable.
    ownerOf(topic, AbortSignal.timeout(10_000))
      .catch(() => undefined)
      .then((owner) => setFound({ owner, isKnown: true }));
  }, [topic]);
  return found;
}

export function OwnerNotice({ owner, tone }: { owner: Owner; tone: "info" | "bad" }) {
  return (
    <Notice tone={tone} title={t.owners[owner]}>
      {tone === "bad" ? t.losses[owner] : t.leaveAlone}
    </Notice>
  );
}
