// The clients that use request versions from before Kafka 4.

import { api, Card, type Column, formatAgo, formatNumber, Loaded, Table, useLoad, Visible } from "../kit";
import { t } from "./texts";

interface LegacyClient {
  client_id: string;
  principal: string;
  hosts: string[];
  requests: string[];
  count: number;
  last_seen_at: number;
}

const columns: Column<LegacyClient>[] = [
  { title: t.clientId, cell: (client) => <Visible text={client.client_id || "–"} /> },
  { title: t.principal, isMinor: true, cell: (client) => <Visible text={client.principal} /> },
  { title: t.address, isMinor: true, cell: (client) => client.hosts.join(", ") },
  { title: t.apis, cell: (client) => client.requests.join(", ") },
  { title: t.requestCount, isNumber: true, isMinor: true, cell: (client) => formatNumber(client.count) },
  { title: t.lastSeen, isNumber: true, cell: (client) => formatAgo(client.last_seen_at) },
];

export function LegacyClients() {
  const load = useLoad<LegacyClient[]>(api`/legacy-clients`, { refreshMs: 15000 });
  if (load.isLoading || load.data?.length === 0) return null;
  return (
    <Card title={t.legacyClients}>
      <p class="muted">{t.legacyClientsHint}</p>
      <Loaded load={load}>
        {(clients) => <Table columns={columns} rows={clients} rowKey={(row) => `${row.principal} ${row.client_id}`} />}
      </Loaded>
    </Card>
  );
}
