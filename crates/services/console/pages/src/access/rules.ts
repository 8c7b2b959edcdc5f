// Rows of ACLs, and the rows that a kind of client needs.

import type { t } from "./texts";

export type ResourceType = keyof typeof t.resources;

/** All operations that one principal may, or may not, do on one resource. */
export interface Rule {
  principal: string;
  permission: keyof typeof t.permissions;
  operations: string[];
  resource_type: ResourceType;
  pattern_type: string;
  resource_name: string;
  host: string;
}

/** The operations that have an effect on each type of resource, beside ALL. */
export const OPERATIONS: Record<ResourceType, string[]> = {
  TOPIC: ["READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "DESCRIBE_CONFIGS", "ALTER_CONFIGS"],
  GROUP: ["READ", "DELETE", "DESCRIBE", "DESCRIBE_CONFIGS", "ALTER_CONFIGS"],
  CLUSTER: ["CREATE", "ALTER", "DESCRIBE", "CLUSTER_ACTION", "DESCRIBE_CONFIGS", "ALTER_CONFIGS", "IDEMPOTENT_WRITE"],
  TRANSACTIONAL_ID: ["WRITE", "DESCRIBE", "TWO_PHASE_COMMIT"],
  DELEGATION_TOKEN: ["DESCRIBE"],
  USER: ["CREATE_TOKENS", "DESCRIBE_TOKENS"],
};

/** What the wizard asks. Each text but the application id is a list of names. */
export const BLANK = {
  role: "producer",
  who: "",
  host: "*",
  topics: "",
  groups: "",
  transactionalIds: "",
  applicationId: "",
  outputTopics: "",
  permission: "ALLOW" as Rule["permission"],
  resourceType: "TOPIC" as ResourceType,
  names: "",
  operations: [] as string[],
};
export type Wish = typeof BLANK;

export function namesOf(list: string): string[] {
  return [...new Set(list.split(/[,，]/).map((name) => name.trim()))].filter(Boolean);
}

/** The name of a user, who may have been given as a principal. */
export function userOf(who: string): string {
  return who.trim().replace(/^user:\s*/i, "");
}

/** A type is a capitalized word, as in `Group:ops`. Any other colon belongs to a user's name, as in `svc:billing`. */
export function principalOf(who: string): string {
  const isOtherType = /^(?!User:)[A-Z][a-z]+:/.test(who.trim());
  return isOtherType ? who.trim() : `User:${userOf(who)}`;
}

export function keyOf(rule: Rule): string {
  return JSON.stringify(rule);
}

/** One ACL for each operation, as REST v3 takes them. */
export function aclsOf({ operations, ...rest }: Rule) {
  return operations.map((operation) => ({ ...rest, operation }));
}

export function rulesOf(wish: Wish): Rule[] {
  if (!wish.who.trim()) return [];
  const permission = wish.role === "custom" ? wish.permission : "ALLOW";
  const on = (resource_type: ResourceType, names: string[], operations: string[]): Rule[] =>
    names.map((name) => {
      const isPrefix = name.length > 1 && name.endsWith("*");
      const resource = {
        pattern_type: isPrefix ? "PREFIXED" : "LITERAL",
        resource_name: isPrefix ? name.slice(0, -1) : name,
      };
      return {
        principal: principalOf(wish.who),
        permission,
        operations,
        resource_type,
        ...resource,
        host: wish.host.trim(),
      };
    });
  const [read, write] = [
    ["READ", "DESCRIBE"],
    ["WRITE", "DESCRIBE"],
  ];
  const topics = namesOf(wish.topics);
  switch (wish.role) {
    case "producer":
      return [...on("TOPIC", topics, write), ...on("TRANSACTIONAL_ID", namesOf(wish.transactionalIds), write)];
    case "consumer":
      return [...on("TOPIC", topics, read), ...on("GROUP", namesOf(wish.groups), ["READ"])];
    case "streams": {
      const id = wish.applicationId.trim();
      const own = id ? [`${id}-*`] : [];
      return [
        ...on("TOPIC", topics, read),
        ...on("TOPIC", namesOf(wish.outputTopics), write),
        ...on("TOPIC", own, ["ALL"]),
        ...on("GROUP", id ? [id] : [], [...read, "DESCRIBE_CONFIGS"]),
        ...on("TRANSACTIONAL_ID", own, write),
      ];
    }
    default: {
      const names = wish.resourceType === "CLUSTER" ? ["kafka-cluster"] : namesOf(wish.names);
      return wish.operations.length > 0 ? on(wish.resourceType, names, wish.operations) : [];
    }
  }
}
