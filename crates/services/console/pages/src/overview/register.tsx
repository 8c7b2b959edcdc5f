// The first page.

import { addPage, addSidebarEntry } from "../kit";
import { OverviewPage } from "./OverviewPage";
import { t } from "./texts";

addPage("/", OverviewPage);
addSidebarEntry({ title: t.overview, icon: "overview", path: "/", order: 10 });
