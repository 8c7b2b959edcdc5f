// A topic's tabs Messages and Produce.

import { addTopicTab } from "../kit";
import { MessagesTab } from "./MessagesTab";
import { ProduceTab } from "./ProduceTab";
import { t } from "./texts";
import "./messages.css";

addTopicTab({ id: "messages", title: t.messages, order: 10, component: MessagesTab });
addTopicTab({ id: "produce", title: t.produce, order: 20, component: ProduceTab });
