// A button that opens a message of which only the place is known.

import type { ComponentChildren } from "preact";
import { ActionButton, get, showDialog, withQuery } from "../kit";
import { type Message, messageUrl } from "./api";
import { MessageDialog } from "./MessageDialog";

interface Props {
  topic: string;
  partition: number;
  offset: number;
  kind?: "quiet";
  resendButton?: ComponentChildren;
  children: ComponentChildren;
}

export function OpenMessage({ topic, partition, offset, resendButton, ...button }: Props) {
  const open = async () => {
    const message = await get<Message>(withQuery(messageUrl(topic, { partition, offset }), { readable: true }));
    showDialog(<MessageDialog topic={topic} message={message} query={{}} resendButton={resendButton} />);
  };
  return <ActionButton action={open} {...button} />;
}
