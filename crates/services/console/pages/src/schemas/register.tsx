// The subjects of the schema registry, one subject, and the way from a schema's id to its subjects.

import { addPage, addSidebarEntry } from "../kit";
import { SchemaIdPage, SubjectPage } from "./SubjectPage";
import { SubjectsPage } from "./SubjectsPage";
import { t } from "./texts";

addPage("/schemas", SubjectsPage);
addPage("/schemas/:subject/:tab?", SubjectPage);
addPage("/schema-ids/:id", SchemaIdPage);
addSidebarEntry({ title: t.schemas, icon: "schemas", path: "/schemas", group: "data", order: 23 });
