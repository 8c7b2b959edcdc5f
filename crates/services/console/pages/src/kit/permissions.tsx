// What the ACLs allow the user. The pages offer only that, and send no request of their own that would be refused.
// An address that the user types still opens its page, where the server names the missing permission.

import type { ComponentChildren } from "preact";
import { Notice } from "./layout";
import { common } from "./texts";

export type Operation =
  "read" | "write" | "create" | "delete" | "alter" | "describe" | "describe_configs" | "alter_configs";

/** The answer of `GET /api/clusters/{cluster_id}/permissions`. */
export interface Permissions {
  operations: Operation[];
}

let onCluster: Operation[] | undefined;

/** If the operations are unknown, everything is offered. */
export function setClusterOperations(operations: Operation[] | undefined) {
  onCluster = operations;
}

/** Whether the user may do all these operations on the cluster itself. */
export function may(...needs: Operation[]): boolean {
  return needs.every((operation) => onCluster?.includes(operation) ?? true);
}

/** Only an administrator, who can change the ACLs, is not told that topics may be hidden. */
export function mayMissTopics(): boolean {
  return !may("alter");
}

/** A broker lists all groups to a user who may describe the cluster. */
export function mayMissGroups(): boolean {
  return !may("describe");
}

/** Says that the ACLs may hide rows. */
export function HiddenNotice({ title, action }: { title: string; action?: ComponentChildren }) {
  return (
    <Notice title={title} action={action}>
      {common.hiddenHint}
    </Notice>
  );
}

export function HiddenGroups() {
  return mayMissGroups() ? <HiddenNotice title={common.hiddenGroups} /> : null;
}
