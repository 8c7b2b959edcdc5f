// The list of brokers, and one broker.

import { addPage, addSidebarEntry } from "../kit";
import { BrokerPage } from "./BrokerPage";
import { BrokersPage } from "./BrokersPage";
import { t } from "./texts";

addPage("/brokers", BrokersPage);
addPage("/brokers/:broker/:tab?", BrokerPage);
addSidebarEntry({ title: t.brokers, icon: "brokers", path: "/brokers", group: "cluster", order: 50 });
