// The dialogs that send a message again: as it is, or after the user has changed it.

import { useState } from "preact/hooks";
import type { Topic } from "../api/cluster";
import {
  ApiError,
  api,
  Checkbox,
  closeDialog,
  common,
  Dialog,
  Field,
  FormDialog,
  messageOf,
  NumberInput,
  showDialog,
  TextInput,
  toast,
  useLoad,
} from "../kit";
import { type MessageProps, messageUrl, wholeMessage } from "./api";
import { draftOf, sendMessages } from "./draft";
import { ProduceForm } from "./ProduceForm";
import { t } from "./texts";

export function ResendDialog({ topic: own, message }: MessageProps) {
  const isCopy = Boolean(useLoad<Topic>(api`/topics/${own}`, { refreshMs: 0 }).data?.mirror);
  const [typed, setTopic] = useState<string>();
  // The messages of a copy can go only to another topic.
  const topic = typed ?? (isCopy ? "" : own);
  const [partition, setPartition] = useState<number | null>(null);
  // The topic whose schema the message does not have.
  const [refused, setRefused] = useState<string>();
  const [isForced, setForced] = useState(false);
  const resend = async () => {
    const body = { topic: topic.trim(), partition, check_schemas: !(isForced && refused === topic) };
    try {
      toast(t.sent(await sendMessages(`${messageUrl(own, message)}/resend`, body)));
    } catch (error) {
      if (error instanceof ApiError && error.status === 409) {
        setRefused(topic);
        setForced(false);
      }
      throw error;
    }
  };
  return (
    <FormDialog title={t.resend} submit={t.send} onSubmit={resend}>
      <p class="muted">{t.resendHint}</p>
      <Field label={common.topic}>
        <TextInput value={topic} onChange={setTopic} required />
      </Field>
      <Field label={common.partition}>
        <NumberInput
          value={partition}
          onChange={setPartition}
          min={0}
          placeholder={topic.trim() === own ? String(message.partition) : t.byKey}
        />
      </Field>
      {refused === topic && <Checkbox label={t.sendAnyway} value={isForced} onChange={setForced} />}
    </FormDialog>
  );
}

/** A list has neither all of a message nor its exact bytes, so it is loaded first. */
export async function editMessage(props: MessageProps) {
  try {
    const message = await wholeMessage(props);
    if (message.problem) throw new Error(message.problem);
    showDialog(
      <Dialog title={t.edit} isWide>
        <p class="muted">{t.editHint}</p>
        <ProduceForm topic={props.topic} edited={draftOf({ ...props, message })} onSent={closeDialog} />
      </Dialog>,
    );
  } catch (error) {
    toast(messageOf(error), "bad");
  }
}
