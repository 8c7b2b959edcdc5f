// The list of share groups, and one of them as a queue.

import { addPage, addSidebarEntry } from "../kit";
import { QueuePage } from "./QueuePage";
import { QueuesPage } from "./QueuesPage";
import { t } from "./texts";

addPage("/queues", QueuesPage);
addPage("/queues/:group/:tab?", QueuePage);
addSidebarEntry({ title: t.queues, icon: "queues", path: "/queues", group: "data", order: 22 });
