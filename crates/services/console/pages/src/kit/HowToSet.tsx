// Says how a node gets a setting: as lines of its file, or as options if it was started without one.

import { CopyButton } from "./controls";
import { api } from "./http";
import { useLoad } from "./load";
import { common } from "./texts";

type Setup = "alone" | "node_with_file" | "node_without_file";

interface Props {
  /** What the setting is for. */
  purpose: string;
  /** Lines of `key=value`. */
  settings: string[];
  /** An option of the node that does the same. */
  flag?: string;
  /** The option of `barnabas console`, or false if only a node can do this. Without it, the cluster's nodes need the setting. */
  alone?: string | false;
}

export function HowToSet({ purpose, settings, flag, alone }: Props) {
  const setup = useLoad<Setup>(api`/setup`, { refreshMs: 0 }).data;
  if (setup === undefined || (setup === "alone" && alone === false)) return null;
  const options = flag ?? settings.map((line) => `--override ${line}`).join(" ");
  const [how, text] =
    setup === "node_without_file"
      ? [common.addNodeOptions, options]
      : setup === "alone" && alone
        ? [common.addConsoleOption, alone]
        : [common.addLines, settings.join("\n")];
  return (
    <div class="stack tight">
      <div class="toolbar">
        <p>
          <strong>{purpose}</strong> {how}
        </p>
        <CopyButton text={text} />
      </div>
      <pre>{text}</pre>
    </div>
  );
}
