// JSON as a tree whose numbers keep their digits. Repeated names and the order of names are kept too.

export type Json =
  | { kind: "string" | "number" | "word"; text: string }
  | { kind: "object" | "array"; entries: [name: string, value: Json][] };

const DEPTH_MAX = 200;

/** Gives undefined unless the text is JSON of a depth that a page can show. */
export function parseJson(text: string): Json | undefined {
  let at = 0;
  const scalar = /[^\s,\]}]+/y;
  /** Moves to the next value, name or closing bracket. */
  const next = () => {
    while (at < text.length && " \t\r\n,:".includes(text.charAt(at))) at++;
    return text.charAt(at);
  };
  const string = (): string => {
    const start = at++;
    while (text[at] !== '"') at += text[at] === "\\" ? 2 : 1;
    return JSON.parse(text.slice(start, ++at));
  };
  const value = (depth: number): Json => {
    const first = next();
    if (depth > DEPTH_MAX) throw new RangeError();
    if (first === '"') return { kind: "string", text: string() };
    if (first !== "{" && first !== "[") {
      scalar.lastIndex = at;
      const word = scalar.exec(text)?.[0] ?? "";
      at += word.length;
      return { kind: /^[tfn]/.test(word) ? "word" : "number", text: word };
    }
    const entries: [string, Json][] = [];
    for (at++; !"]}".includes(next());) {
      entries.push([first === "{" ? string() : String(entries.length), value(depth + 1)]);
    }
    at++;
    return { kind: first === "{" ? "object" : "array", entries };
  };
  try {
    // The browser checks the syntax, so that the functions above can rely on it.
    JSON.parse(text);
    return value(0);
  } catch {
    return undefined;
  }
}
