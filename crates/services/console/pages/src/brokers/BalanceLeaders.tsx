// The button that returns each partition to its preferred leader.

import type { Elected } from "../api/cluster";
import { api, Button, FormDialog, send, showDialog, toast } from "../kit";
import { t } from "./texts";

async function elect() {
  const { elected, failed } = await send<Elected>("POST", api`/elect-leaders`, {});
  if (failed[0]) throw new Error(t.notElected(failed.length, failed[0].message));
  toast(t.elected(elected));
}

export function BalanceLeaders() {
  const dialog = (
    <FormDialog title={t.balance} submit={t.balance} onSubmit={elect}>
      <p>{t.balanceHint}</p>
    </FormDialog>
  );
  return (
    <Button writes needs={["alter"]} onClick={() => showDialog(dialog)}>
      {t.balance}
    </Button>
  );
}
