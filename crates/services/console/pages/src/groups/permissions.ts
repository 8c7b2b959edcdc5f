// What the ACLs allow the user on one group.

import { api, type Operation, type Permissions, useLoad, withQuery } from "../kit";

/** Nothing is allowed until the answer has come, and everything if the request fails. `isShown` delays the request. */
export function useMayOnGroup(group: string, isShown: boolean): (operation: Operation) => boolean {
  const url = isShown ? withQuery(api`/permissions`, { group }) : null;
  const { data, error } = useLoad<Permissions>(url, { refreshMs: 30_000 });
  return (operation) => data?.operations.includes(operation) ?? error !== undefined;
}
