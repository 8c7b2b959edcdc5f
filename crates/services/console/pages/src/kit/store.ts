// Values that live outside the components, and choices that the browser remembers.

import { useLayoutEffect, useState } from "preact/hooks";

/** A value that draws the components that use it again when it changes. */
export class Store<T> {
  private readonly listeners = new Set<() => void>();

  constructor(public value: T) {}

  set(value: T) {
    this.value = value;
    for (const listener of [...this.listeners]) listener();
  }

  /** Calls `listener` after each change, until the returned function is called. */
  subscribe(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }
}

export function useStore<T>(store: Store<T>): T {
  const [, setSeen] = useState(store.value);
  useLayoutEffect(() => {
    const update = () => setSeen(() => store.value);
    update();
    return store.subscribe(update);
  }, [store]);
  return store.value;
}

/** A remembered choice. Browsers that forbid storage remember nothing. */
export function recall(key: string): string | null {
  try {
    return localStorage.getItem(`barnabas.${key}`);
  } catch {
    return null;
  }
}

export function remember(key: string, value: string) {
  try {
    localStorage.setItem(`barnabas.${key}`, value);
  } catch {
    // The choice then lasts until the page is loaded again.
  }
}
