// A list that the server searches, sorts and divides into pages. The address holds all three.

import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import { Button, LinkButton } from "./controls";
import { formatNumber } from "./format";
import { SearchBox } from "./forms";
import { withQuery } from "./http";
import { Empty, Notice } from "./layout";
import { Loaded, type LoadOptions, useLoad } from "./load";
import { setQuery, useAddress } from "./router";
import { Table, type TableProps } from "./Table";
import { common } from "./texts";

/** The answer of every list of the API. */
export interface Listed<Row> {
  items: Row[];
  total: number;
  /** Why rows are missing. */
  omission?: string;
  /** The server refuses to export the list, because a file could not say that rows are missing. */
  is_incomplete?: boolean;
}

interface ListProps<Row> extends Pick<TableProps<Row>, "columns" | "rowKey" | "empty" | "isStacked">, LoadOptions {
  /** The list's address in the API, with the page's own filters. */
  url: string;
  defaultSort?: string;
  searchHint?: string;
  /** Stands beside the search box. */
  filters?: ComponentChildren;
  /** Stands above the table. It gets the whole response. */
  notices?: (listed: Listed<Row>) => ComponentChildren;
  /** Goes before `search`, `sort` and `page` in the address, for a second list on one page. */
  prefix?: string;
  pageSize?: number;
}

export function List<Row>(props: ListProps<Row>) {
  const { prefix = "", pageSize = 50 } = props;
  const query = useAddress().searchParams;
  const search = query.get(`${prefix}search`) ?? "";
  const sort = query.get(`${prefix}sort`) ?? props.defaultSort;
  const page = Math.max(1, Number.parseInt(query.get(`${prefix}page`) ?? "", 10) || 1);
  const change = (key: string, value: string | number) => setQuery({ [`${prefix}page`]: null, [prefix + key]: value });
  const url = withQuery(props.url, { search, sort });
  const load = useLoad<Listed<Row>>(withQuery(url, { page, page_size: pageSize }), props);
  const lastPage = load.data && !load.isLoading ? Math.max(1, Math.ceil(load.data.total / pageSize)) : page;
  useEffect(() => {
    if (page > lastPage) setQuery({ [`${prefix}page`]: lastPage });
  }, [page, lastPage, prefix]);
  const empty = search ? <Empty title={common.noMatch} /> : props.empty;
  return (
    <div class="list stack" aria-busy={load.isLoading}>
      <div class="toolbar">
        <SearchBox value={search} onChange={(text) => change("search", text)} placeholder={props.searchHint} />
        {props.filters}
        <span class="spacer" />
        {!load.data?.is_incomplete && (
          <LinkButton kind="quiet" icon="download" href={withQuery(url, { format: "csv" })} download="">
            {common.exportCsv}
          </LinkButton>
        )}
      </div>
      <Loaded load={load}>
        {({ items, total, omission }) => (
          <>
            {load.data && props.notices?.(load.data)}
            {omission !== undefined && <Notice tone="warn">{omission}</Notice>}
            <Table
              columns={props.columns}
              rowKey={props.rowKey}
              rows={items}
              empty={omission === undefined ? empty : <Empty title={common.noneKnown} />}
              isStacked={props.isStacked}
              sort={sort}
              onSort={(field) => change("sort", field)}
            />
            <Pager page={page} pageSize={pageSize} total={total} onPage={(to) => change("page", to)} />
          </>
        )}
      </Loaded>
    </div>
  );
}

function Pager({
  page,
  pageSize,
  total,
  onPage,
}: {
  page: number;
  pageSize: number;
  total: number;
  onPage: (page: number) => void;
}) {
  if (total <= pageSize) return null;
  const last = Math.min(page * pageSize, total);
  return (
    <div class="toolbar">
      <span class="muted">
        {common.range(formatNumber((page - 1) * pageSize + 1), formatNumber(last), formatNumber(total))}
      </span>
      <span class="spacer" />
      <Button disabled={page === 1} onClick={() => onPage(page - 1)}>
        {common.previous}
      </Button>
      <Button disabled={last === total} onClick={() => onPage(page + 1)}>
        {common.next}
      </Button>
    </div>
  );
}
