// Everything that a page needs. Pages import from here only.

export { Chart, type Point, type Series } from "./Chart";
export { ActionButton, Button, CopyButton, copyText, LinkButton, Menu, type MenuItem } from "./controls";
export { ConfirmDialog, closeDialog, Dialog, FormDialog, showDialog } from "./dialogs";
export * from "./format";
export { Checkbox, Field, Form, NumberInput, SearchBox, Select, TextArea, TextInput } from "./forms";
export { HowToSet } from "./HowToSet";
export { ApiError, api, get, messageOf, request, send, v3, withQuery } from "./http";
export { Icon, type IconName } from "./Icon";
export { List, type Listed } from "./List";
export { defineTexts, language } from "./language";
export * from "./layout";
export { ErrorNotice, type Load, Loaded, refreshAll, useLoad } from "./load";
export {
  HiddenGroups,
  HiddenNotice,
  may,
  mayMissGroups,
  mayMissTopics,
  type Operation,
  type Permissions,
} from "./permissions";
export { addGroupTab, addPage, addSidebarEntry, addTopicTab, type PageProps, type TopicTabProps } from "./registry";
export { navigate, setQuery, ui, useAddress, useQuery } from "./router";
export { currentCluster, isReadOnly } from "./session";
export { type Column, Table } from "./Table";
export { common } from "./texts";
export { formatTime, localTimeInput, parseLocalTime, zoneName } from "./time";
export { toast } from "./toasts";
export { BrokerLink, GroupLink, Joined, SchemaLink, TopicLink, Visible, visibleText } from "./Visible";
