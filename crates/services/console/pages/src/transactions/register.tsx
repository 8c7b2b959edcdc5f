// Open and hanging transactions.

import { addPage, addSidebarEntry } from "../kit";
import { TransactionsPage } from "./TransactionsPage";
import { t } from "./texts";

addPage("/transactions/:tab?", TransactionsPage);
addSidebarEntry({ title: t.transactions, icon: "transactions", path: "/transactions", group: "data", order: 24 });
