// The ACLs, or what to do on a cluster that has no authorizer.

import {
  api,
  Button,
  ConfirmDialog,
  common,
  Empty,
  List,
  Loaded,
  Menu,
  send,
  showDialog,
  Table,
  useLoad,
  useQuery,
  v3,
  visibleText,
  withQuery,
} from "../kit";
import { GrantDialog } from "./GrantDialog";
import { MissingSetting } from "./MissingSetting";
import { ruleColumns } from "./ruleColumns";
import { aclsOf, keyOf, type Rule } from "./rules";
import { t } from "./texts";

const SETTINGS = [
  "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users=User:admin",
];

export function Acls() {
  const [principal, setPrincipal] = useQuery("principal");
  const state = useLoad<{ has_authorizer: boolean }>(withQuery(api`/acls`, { page_size: 1 }), { refreshMs: 0 });
  const grant = (
    <Button kind="primary" icon="plus" writes needs={["alter"]} onClick={() => showDialog(<GrantDialog />)}>
      {t.grant}
    </Button>
  );
  const menu = (rule: Rule) => (
    <Menu
      items={[
        {
          title: t.deleteAcls,
          writes: true,
          needs: ["alter"],
          isDanger: true,
          onSelect: () => showDialog(<DeleteDialog rule={rule} />),
        },
      ]}
    />
  );
  return (
    <Loaded load={state}>
      {({ has_authorizer }) =>
        has_authorizer ? (
          <List<Rule>
            url={withQuery(api`/acls`, { principal })}
            rowKey={keyOf}
            isStacked
            filters={
              <>
                {principal && (
                  <Button icon="close" onClick={() => setPrincipal("")}>
                    {visibleText(principal)}
                  </Button>
                )}
                {grant}
              </>
            }
            empty={
              principal ? (
                <Empty title={common.noMatch} />
              ) : (
                <Empty title={t.noAcls} icon="access">
                  {t.noAclsHint}
                </Empty>
              )
            }
            columns={[...ruleColumns, { title: "", cell: menu, isNumber: true }]}
          />
        ) : (
          <MissingSetting title={t.noAuthorizer} hint={t.noAuthorizerHint} settings={SETTINGS} />
        )
      }
    </Loaded>
  );
}

function DeleteDialog({ rule }: { rule: Rule }) {
  const remove = () => Promise.all(aclsOf(rule).map((acl) => send("DELETE", withQuery(v3`/acls`, acl))));
  return (
    <ConfirmDialog title={t.deleteAcls} submit={common.delete} onSubmit={remove} isWide>
      <div class="stack">
        <p>{t.deleteAclsHint}</p>
        <Table rows={[rule]} rowKey={keyOf} columns={ruleColumns} isStacked />
      </div>
    </ConfirmDialog>
  );
}
