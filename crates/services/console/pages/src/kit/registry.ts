// What the folders of pages add to the frame. Each folder's `register.tsx` calls these functions.

import type { ComponentType } from "preact";
import type { IconName } from "./Icon";
import { may, type Operation } from "./permissions";

export interface PageProps {
  /** The decoded `:parameters` of the page's pattern. */
  params: Record<string, string>;
}

interface SidebarEntry {
  title: string;
  icon: IconName;
  /** Such as `/topics`. The entry is marked on all pages below it. */
  path: string;
  group?: "data" | "pipelines" | "monitoring" | "cluster";
  /** The path of the entry that stands for this page in the sidebar. The search still finds the page. */
  tabOf?: string;
  /** The operations on the cluster without which the page is of no use. */
  needs?: Operation[];
  /** Each group has ten numbers: data from 20, pipelines from 30, monitoring from 40, cluster from 50. */
  order: number;
}

export interface Tab<Props> {
  /** The last segment of the tab's address. */
  id: string;
  title: string;
  order: number;
  component: ComponentType<Props>;
}

export interface TopicTabProps {
  topic: string;
  /** The topic is the copy of a mirror, and refuses producers. */
  isCopy: boolean;
  /** What the user may do with the topic. */
  operations: Operation[];
  partitionCount: number;
  /** Grows when the page has emptied the topic or added partitions, so that a list of messages is read again. */
  changes: number;
}

export const pages: { pattern: string; component: ComponentType<PageProps> }[] = [];
const sidebarEntries: SidebarEntry[] = [];
export const topicTabs: Tab<TopicTabProps>[] = [];
export const groupTabs: Tab<{ group: string }>[] = [];

function insert<T extends { order: number }>(list: T[], item: T) {
  list.push(item);
  list.sort((a, b) => a.order - b.order);
}

/** Adds a page at a pattern below /ui, such as `/access/:tab?`. */
export function addPage(pattern: string, component: ComponentType<PageProps>) {
  pages.push({ pattern, component });
}

export function addSidebarEntry(entry: SidebarEntry) {
  insert(sidebarEntries, entry);
}

/** The entries of the pages that the user can use. */
export function offeredEntries(): SidebarEntry[] {
  return sidebarEntries.filter(({ needs = [] }) => may(...needs));
}

/** Whether the user can use the page at this address. */
export function isOffered(href: string): boolean {
  const section = `/${href.split(/[/?]/)[2] ?? ""}`;
  return offeredEntries().some(({ path }) => path === section);
}

/** Adds `/topics/NAME/ID`. Orders: messages 10, produce 20, partitions 30, groups 40, configs 50, charts 60, access 70. */
export function addTopicTab(tab: Tab<TopicTabProps>) {
  insert(topicTabs, tab);
}

/** Adds `/groups/NAME/ID`. Orders: offsets 10, members 20. */
export function addGroupTab(tab: Tab<{ group: string }>) {
  insert(groupTabs, tab);
}
