// Short messages in a corner that tell the result of an action.

import { Notice } from "./layout";
import { Store, useStore } from "./store";
import { Visible } from "./Visible";

const toasts = new Store<{ id: number; text: string; tone: "good" | "bad" }[]>([]);
let lastId = 0;

export function toast(text: string, tone: "good" | "bad" = "good") {
  const id = ++lastId;
  toasts.set([...toasts.value.filter((other) => other.text !== text).slice(-2), { id, text, tone }]);
  setTimeout(() => toasts.set(toasts.value.filter((other) => other.id !== id)), tone === "bad" ? 10_000 : 4000);
}

export function Toasts() {
  return (
    <div class="toasts" aria-live="polite">
      {useStore(toasts).map(({ id, text, tone }) => (
        <Notice key={id} tone={tone}>
          <Visible text={text} />
        </Notice>
      ))}
    </div>
  );
}
