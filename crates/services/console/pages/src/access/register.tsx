// The page Access, with its tabs for users, ACLs, quotas and tokens.

import { addPage, addSidebarEntry, may, Page, type PageProps, Tabs, ui } from "../kit";
import { Acls } from "./Acls";
import { Quotas } from "./Quotas";
import { Tokens } from "./Tokens";
import { t } from "./texts";
import { Users } from "./Users";

/** Every user may have tokens of her own. */
const TOKENS = { id: "tokens", title: t.tokens, Content: Tokens, needs: [] } as const;
const TABS = [
  { id: "users", title: t.users, Content: Users, needs: ["describe"] },
  { id: "acls", title: t.acls, Content: Acls, needs: ["describe"] },
  { id: "quotas", title: t.quotas, Content: Quotas, needs: ["describe_configs"] },
  TOKENS,
] as const;

function AccessPage({ params }: PageProps) {
  const offered = TABS.filter((tab) => tab.id === params.tab || may(...tab.needs));
  const { id, Content } = offered.find((tab) => tab.id === params.tab) ?? offered[0] ?? TOKENS;
  return (
    <Page title={t.access} hint={t.hint}>
      <Tabs current={id} tabs={offered.map((tab) => ({ ...tab, href: ui`/access/${tab.id}` }))} />
      <Content />
    </Page>
  );
}

addPage("/access/:tab?", AccessPage);
addSidebarEntry({ title: t.access, icon: "access", path: "/access", group: "cluster", order: 53 });
