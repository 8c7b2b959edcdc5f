// Names the key of an ordered queue behind which most records wait.

import { Notice, useLoad, withQuery } from "../kit";
import { type Message, messageUrl } from "../messages/api";
import { OpenMessage } from "../messages/OpenMessage";
import { KeyPreview } from "../messages/Preview";
import type { SlowestKey } from "./api";
import { t } from "./texts";

export function SlowestKeyNotice({ slowest }: { slowest: SlowestKey }) {
  const { topic, partition, offset, waiting, delays_others } = slowest;
  // The key is read with the user's own permissions. Without them, its place has to do.
  const message = useLoad<Message>(withQuery(messageUrl(topic, slowest), { readable: true }), { refreshMs: 0 }).data;
  return (
    <Notice tone={delays_others ? "warn" : undefined} title={waiting > 0 ? t.waitForKey(waiting) : t.manyKeysWait}>
      {message && <KeyPreview message={message} />} {delays_others && t.delaysOthers}{" "}
      <OpenMessage kind="quiet" topic={topic} partition={partition} offset={offset}>
        {t.firstOfKey(topic, partition, offset)}
      </OpenMessage>
    </Notice>
  );
}
