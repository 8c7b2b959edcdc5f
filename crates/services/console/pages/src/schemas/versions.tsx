// The choice of a version, which the address holds.

import { api, Select, useLoad, useQuery } from "../kit";
import type { Subject, Version } from "./api";
import { t } from "./texts";

/** The version that the parameter `key` names, or else `usual`. */
export function useVersion({ subject, versions }: Subject, key: string, usual: number | undefined) {
  const [chosen, choose] = useQuery(key);
  const number = chosen || String(usual ?? "");
  const load = useLoad<Version>(number ? api`/subjects/${subject}/versions/${number}` : null, { refreshMs: 30_000 });
  return { number, choose, load, versions };
}

export function VersionSelect({ label, choice }: { label: string; choice: ReturnType<typeof useVersion> }) {
  // A link from a message can name a deleted version.
  const numbers = new Set([...choice.versions.toReversed().map(String), choice.number]);
  const options = [...numbers].map((number) => [number, t.versionOf(number)] as const);
  return <Select aria-label={label} value={choice.number} onChange={choice.choose} options={options} />;
}
