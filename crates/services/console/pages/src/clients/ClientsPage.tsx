// What each client has recently done, on all brokers.

import type { ComponentChildren } from "preact";
import {
  api,
  type Column,
  Empty,
  formatBytes,
  formatDuration,
  formatNumber,
  formatPercent,
  formatRanges,
  List,
  type Listed,
  Notice,
  Page,
  Select,
  useQuery,
  Visible,
  withQuery,
} from "../kit";
import { t } from "./texts";
import "./clients.css";

type Figure =
  | "connections"
  | "new_connections"
  | "requests"
  | "bytes_in"
  | "bytes_out"
  | "producer_ids"
  | "throttled_ms"
  | "failed_logins"
  | "errors";

interface Client extends Record<Figure, number> {
  user: string;
  client_id: string;
  software: string;
  address: string;
  top_request: string | null;
  top_error: string | null;
  requests_by_api: Record<string, number>;
  errors_by_name: Record<string, number>;
}

function TwoLines({ first, second }: { first: ComponentChildren; second: string }) {
  return (
    <>
      <div class="client-name">{first}</div>
      <small class="muted client-name">{second && <Visible text={second} />}</small>
    </>
  );
}

function Total({ total, top, counts }: { total: number; top: string | null; counts: Record<string, number> }) {
  if (top === null) return <>–</>;
  // The name of an error is long, and may break after each underscore.
  const words = top.split(/(?<=_)/).flatMap((word, index) => [word, <wbr key={index} />]);
  return (
    <>
      <div>{formatNumber(total)}</div>
      <small class="muted most-frequent">
        {words} {formatPercent((counts[top] ?? 0) / total)}
      </small>
    </>
  );
}

/** The table is wide, so it leaves out a figure that no client has. */
function figure(field: Figure, title: string, hint?: string, format = formatNumber): Column<Client> {
  return {
    title,
    hint,
    sort: field,
    isNumber: true,
    appliesTo: (client) => client[field] > 0,
    cell: (client) => (client[field] > 0 ? format(client[field]) : "–"),
  };
}

const COLUMNS: Column<Client>[] = [
  {
    title: t.client,
    sort: "client_id",
    cell: (client) => <TwoLines first={<Visible text={client.client_id || "–"} />} second={client.software} />,
  },
  {
    title: t.user,
    sort: "user",
    cell: (client) => <TwoLines first={<Visible text={client.user || "–"} />} second={client.address} />,
  },
  {
    ...figure("errors", t.errors, t.errorsHint),
    cell: (client) => <Total total={client.errors} top={client.top_error} counts={client.errors_by_name} />,
  },
  figure("failed_logins", t.failedLogins, t.failedLoginsHint),
  figure("connections", t.open, t.openHint),
  figure("new_connections", t.opened, t.openedHint),
  {
    ...figure("requests", t.requests, t.requestsHint),
    cell: (client) => <Total total={client.requests} top={client.top_request} counts={client.requests_by_api} />,
  },
  figure("bytes_in", t.bytesIn, undefined, formatBytes),
  figure("bytes_out", t.bytesOut, undefined, formatBytes),
  figure("producer_ids", t.producerIds, t.producerIdsHint),
  figure("throttled_ms", t.throttled, t.throttledHint, formatDuration),
];

function missingBrokers(list: Listed<Client> & { missing?: Record<string, string> }) {
  const missing = Object.entries(list.missing ?? {});
  const brokersWith = (text: string) => missing.filter(([, reason]) => reason === text).map(([id]) => Number(id));
  return [...new Set(missing.map(([, reason]) => reason))].map((reason) => (
    <Notice key={reason} tone="warn" title={t.missing(formatRanges(brokersWith(reason)))}>
      <Visible text={reason} />
    </Notice>
  ));
}

export function ClientsPage() {
  const [by, setBy] = useQuery("by");
  const options = [["", t.eachClient] as const, ...Object.entries(t.groupings)];
  return (
    <Page title={t.clients} hint={t.hint}>
      <div class="clients">
        <List
          isStacked
          url={withQuery(api`/clients`, { by })}
          columns={COLUMNS}
          rowKey={(client) => [client.user, client.client_id, client.software, client.address].join("\t")}
          searchHint={t.search}
          filters={<Select aria-label={t.groupBy} value={by} onChange={setBy} options={options} />}
          notices={missingBrokers}
          refreshMs={10_000}
          empty={<Empty title={t.none} icon="clients" />}
        />
      </div>
    </Page>
  );
}
