// Who is logged in, and which cluster the pages show. The address names the cluster where there are several.

import { Store } from "./store";

export interface Cluster {
  cluster_id: string | null;
  name: string;
  needs_login: boolean;
  has_single_sign_on: boolean;
  error: string | null;
}

/** The answer of `GET /api/me`. */
export interface Me {
  principal: string | null;
  needs_login: boolean;
  mechanisms: ("password" | "token")[];
  is_read_only: boolean;
  clusters: Cluster[];
}

export const session = new Store<Me | undefined>(undefined);

/** Becomes true when a call answers 401. */
export const isLoggedOut = new Store(false);

/** The cluster that the address names. A switch to another cluster loads the page again. */
export const chosenCluster = new URLSearchParams(location.search).get("cluster");

export function currentCluster(): Cluster | undefined {
  const clusters = session.value?.clusters ?? [];
  return chosenCluster === null ? clusters[0] : clusters.find((cluster) => cluster.name === chosenCluster);
}

/** Whether the console refuses all changes. Buttons and menu items with `writes` then hide themselves. */
export function isReadOnly(): boolean {
  return session.value?.is_read_only ?? false;
}
