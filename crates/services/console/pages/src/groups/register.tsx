// The list of groups, one group, and its tabs.

import { addGroupTab, addPage, addSidebarEntry } from "../kit";
import { GroupPage } from "./GroupPage";
import { GroupsPage } from "./GroupsPage";
import { MembersTab, OffsetsTab } from "./tabs";
import { t } from "./texts";

addPage("/groups", GroupsPage);
addPage("/groups/:group/:tab?", GroupPage);
addSidebarEntry({ title: t.groups, icon: "groups", path: "/groups", group: "data", order: 21 });
addGroupTab({ id: "offsets", title: t.offsets, order: 10, component: OffsetsTab });
addGroupTab({ id: "members", title: t.members, order: 20, component: MembersTab });
