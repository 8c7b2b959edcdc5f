// The page Access, with its tabs for users, ACLs, quotas and tokens.

import { addPage, addSidebarEntry, Page, type PageProps, Tabs, ui } from "../kit";
import { Acls } from "./Acls";
import { Quotas } from "./Quotas";
import { Tokens } from "./Tokens";
import { t } from "./texts";
import { Users } from "./Users";

const USERS = { id: "users", title: t.users, Content: Users };
const TABS = [
  USERS,
  { id: "acls", title: t.acls, Content: Acls },
  { id: "quotas", title: t.quotas, Content: Quotas },
  { id: "tokens", title: t.tokens, Content: Tokens },
];

function AccessPage({ params }: PageProps) {
  const { id, Content } = TABS.find((tab) => tab.id === params.tab) ?? USERS;
  return (
    <Page title={t.access} hint={t.hint}>
      <Tabs current={id} tabs={TABS.map((tab) => ({ ...tab, href: ui`/access/${tab.id}` }))} />
      <Content />
    </Page>
  );
}

addPage("/access/:tab?", AccessPage);
addSidebarEntry({ title: t.access, icon: "access", path: "/access", group: "cluster", order: 53 });
