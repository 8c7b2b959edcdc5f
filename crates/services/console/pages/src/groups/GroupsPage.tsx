// All groups, those with the most lag first.

import type { GroupRow } from "../api/cluster";
import { api, common, Empty, HiddenGroups, List, mayMissGroups, Page, Select, useQuery, withQuery } from "../kit";
import { groupColumns } from "./columns";
import { t } from "./texts";

export function GroupsPage() {
  const [status, setStatus] = useQuery("status");
  const [kind, setKind] = useQuery("kind");
  const filters = (
    <>
      <Select
        aria-label={t.status}
        value={status}
        onChange={setStatus}
        options={[["", t.allStatuses], ...Object.entries(t.statuses)]}
      />
      <Select
        aria-label={t.kind}
        value={kind}
        onChange={setKind}
        options={[["", t.allKinds], ...Object.entries(t.kinds)]}
      />
    </>
  );
  const none = mayMissGroups() ? (
    <Empty title={common.noneVisible} icon="groups" />
  ) : (
    <Empty title={t.none} icon="groups">
      {t.noneHint}
    </Empty>
  );
  return (
    <Page title={t.groups} hint={t.hint}>
      <HiddenGroups />
      <List<GroupRow>
        url={withQuery(api`/groups`, { status, kind })}
        isCached
        columns={Object.values(groupColumns)}
        rowKey={(group) => group.id}
        defaultSort="-lag"
        searchHint={t.searchGroups}
        filters={filters}
        empty={status || kind ? <Empty title={common.noMatch} /> : none}
      />
    </Page>
  );
}
