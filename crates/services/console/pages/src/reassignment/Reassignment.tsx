// The tab Reassignment of the page Balancing: the moves that run, and a plan for new ones.

import type { Elected, Reassignments } from "../api/cluster";
import { BalancingTabs } from "../balancing/parts";
import { t as balancing } from "../balancing/texts";
import { ActionButton, api, formatNumber, Loaded, Page, send, toast, useLoad } from "../kit";
import { Planner } from "./Planner";
import { tellFailures } from "./parts";
import { Running } from "./Running";
import { t } from "./texts";

async function electLeaders() {
  const { elected, failed } = await send<Elected>("POST", api`/elect-leaders`, {});
  toast(t.elected(formatNumber(elected)));
  tellFailures(failed);
}

export function Reassignment() {
  const load = useLoad<Reassignments>(api`/reassignments?page_size=1`, { refreshMs: 2000 });
  const elect = (
    <ActionButton writes needs={["alter"]} action={electLeaders}>
      {t.elect}
    </ActionButton>
  );
  return (
    <Page title={balancing.balancing} hint={t.hint} actions={elect}>
      <BalancingTabs current="reassignment" />
      <Loaded load={load}>
        {(state) => (
          <>
            <Running state={state} />
            <Planner />
          </>
        )}
      </Loaded>
    </Page>
  );
}
