// The tab Produce: a form, and below it the live list in which the message arrives.

import { Card, isReadOnly, Notice, type TopicTabProps } from "../kit";
import { MessageList } from "./MessageList";
import { ProduceForm } from "./ProduceForm";
import { type Reader, useReader } from "./reader";
import { t } from "./texts";

export function ProduceTab(props: TopicTabProps) {
  // A user who may only write would get a refusal of the list, and take it for one of the message.
  return props.operations.includes("read") ? <FormAndList {...props} /> : <Form {...props} />;
}

function FormAndList(props: TopicTabProps) {
  const reader = useReader(props.topic, { from: "live" }, props.changes);
  return (
    <div class="stack">
      <Form {...props} reader={reader} />
      <MessageList reader={reader} />
    </div>
  );
}

function Form({ topic, partitionCount, reader }: TopicTabProps & { reader?: Reader }) {
  if (isReadOnly()) return <Notice>{t.readOnly}</Notice>;
  return (
    <Card>
      <ProduceForm topic={topic} partitionCount={partitionCount} onSent={() => reader?.isRunning || reader?.run()} />
    </Card>
  );
}
