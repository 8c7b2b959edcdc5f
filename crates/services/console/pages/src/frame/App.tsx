// The root: it asks who is logged in, and shows the login or the frame with the page that the address names.

import "./frame.css";
import { useEffect, useErrorBoundary, useLayoutEffect, useState } from "preact/hooks";
import {
  api,
  closeDialog,
  Empty,
  ErrorNotice,
  LinkButton,
  Loaded,
  language,
  Notice,
  Spinner,
  ui,
  useAddress,
  useLoad,
} from "../kit";
import { DialogHost } from "../kit/dialogs";
import { type Permissions, setClusterOperations } from "../kit/permissions";
import { pages } from "../kit/registry";
import { match } from "../kit/router";
import { currentCluster, isLoggedOut, type Me, session } from "../kit/session";
import { useStore } from "../kit/store";
import { Toasts } from "../kit/toasts";
import { Frame } from "./Frame";
import { Login } from "./Login";
import { t } from "./texts";

const PERMISSIONS_WAIT_MS = 3000;

document.documentElement.lang = language;

export function App() {
  const load = useLoad<Me>("/api/me", { refreshMs: 10_000 });
  const wasRefused = useStore(isLoggedOut);
  const me = load.data;
  // Addresses of the API need the cluster's id, so the session is set before any page is drawn.
  session.value = me;
  if (!me) {
    return (
      <main class="alone">
        <Loaded load={load}>{() => null}</Loaded>
      </main>
    );
  }
  if (wasRefused || currentCluster()?.needs_login) return <Login me={me} />;
  return <LoggedIn me={me} />;
}

function LoggedIn({ me }: { me: Me }) {
  const url = currentCluster()?.cluster_id ? api`/permissions` : null;
  const permissions = useLoad<Permissions>(url, { refreshMs: 10_000 });
  setClusterOperations(permissions.data?.operations);
  const [isOverdue, setOverdue] = useState(false);
  useEffect(() => {
    const timer = setTimeout(() => setOverdue(true), PERMISSIONS_WAIT_MS);
    return () => clearTimeout(timer);
  }, []);
  // A page that was drawn earlier would send requests that the cluster refuses. But alerts must open if brokers hang.
  if (permissions.isLoading && !isOverdue) {
    return (
      <main class="alone">
        <Spinner />
      </main>
    );
  }
  return (
    <>
      <Frame me={me}>
        <Content />
      </Frame>
      <DialogHost />
      <Toasts />
    </>
  );
}

function Content() {
  const { pathname } = useAddress();
  const [failure, forgetFailure] = useErrorBoundary((error) => console.error(error));
  useLayoutEffect(closeDialog, [pathname]);
  useEffect(forgetFailure, [pathname]);
  const cluster = currentCluster();
  if (!cluster) return <Empty title={t.noCluster} icon="brokers" />;
  if (cluster.cluster_id === null) {
    return (
      <Notice tone="bad" title={t.clusterDown(cluster.name)}>
        {cluster.error?.replace(/^The cluster does not respond: /, "")}
      </Notice>
    );
  }
  if (failure) return <ErrorNotice title={t.pageFailed} error={failure} onRetry={forgetFailure} />;
  for (const { pattern, component: Page } of pages) {
    const params = match(pattern, pathname);
    if (params) return <Page key={pattern} params={params} />;
  }
  return <Empty title={t.noPage} icon="search" action={<LinkButton href={ui`/`}>{t.toOverview}</LinkButton>} />;
}
