// The list of Streams applications, and one application.

import { addPage, addSidebarEntry } from "../kit";
import { ApplicationPage } from "./ApplicationPage";
import { ApplicationsPage } from "./ApplicationsPage";
import { t } from "./texts";

addPage("/streams", ApplicationsPage);
addPage("/streams/:application/:tab?", ApplicationPage);
addSidebarEntry({ title: t.streams, icon: "streams", path: "/streams", group: "pipelines", order: 31 });
