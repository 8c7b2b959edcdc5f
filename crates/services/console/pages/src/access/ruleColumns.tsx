// The columns that read as a sentence: who may do what on which resource.

import { Badge, type Column, Visible } from "../kit";
import type { Rule } from "./rules";
import { t } from "./texts";

function Resource({ rule }: { rule: Rule }) {
  const isAll = rule.resource_name === "*" && rule.pattern_type === "LITERAL";
  return (
    <span>
      <span class="muted">{t.resources[rule.resource_type] ?? rule.resource_type}</span>{" "}
      {isAll ? <Badge tone="info">{t.anyName}</Badge> : <Visible text={rule.resource_name} />}{" "}
      {rule.pattern_type === "PREFIXED" && <Badge tone="info">{t.prefix}</Badge>}
    </span>
  );
}

export const ruleColumns: Column<Rule>[] = [
  { title: t.who, sort: "principal", cell: (rule) => <Visible text={rule.principal} /> },
  {
    title: t.permission,
    sort: "permission",
    cell: ({ permission }) => <Badge tone={permission === "ALLOW" ? "good" : "bad"}>{t.permissions[permission]}</Badge>,
  },
  { title: t.operations, cell: (rule) => rule.operations.join(", ") },
  { title: t.resource, sort: "resource_name", cell: (rule) => <Resource rule={rule} /> },
  { title: t.host, sort: "host", cell: (rule) => <Visible text={rule.host} /> },
];
