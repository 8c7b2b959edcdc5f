// A table of rows that the caller already has. `List` adds loading, search and pages.

import type { ComponentChildren } from "preact";
import { Empty } from "./layout";
import { common } from "./texts";

export interface Column<Row> {
  title: string;
  cell: (row: Row) => ComponentChildren;
  /** The field by which the server sorts this column. */
  sort?: string;
  /** Aligns right, and sorts the largest first. */
  isNumber?: boolean;
  /** Narrow screens leave the column out. */
  isMinor?: boolean;
  /** The column is left out unless it applies to one of the rows. */
  appliesTo?: (row: Row) => boolean;
  /** Explains the column when the pointer rests on its title. */
  hint?: string;
}

export interface TableProps<Row> {
  columns: Column<Row>[];
  rows: Row[];
  rowKey: (row: Row) => string | number;
  /** Stands in place of a table without rows. */
  empty?: ComponentChildren;
  /** A field, with `-` before it for descending order. */
  sort?: string;
  onSort?: (sort: string) => void;
  /** On a narrow screen, each row becomes a block with all its columns. For a table that can spare none. */
  isStacked?: boolean;
}

function classOf<Row>(column: Column<Row>): string {
  return `${column.isNumber ? "number" : ""} ${column.isMinor ? "minor" : ""}`;
}

function Heading<Row>({ column, sort, onSort }: { column: Column<Row> } & Pick<TableProps<Row>, "sort" | "onSort">) {
  const [up, down] = [`${column.sort}`, `-${column.sort}`];
  const order = sort === up ? "ascending" : sort === down ? "descending" : undefined;
  const next = order === "ascending" || (order === undefined && column.isNumber) ? down : up;
  return (
    <th scope="col" class={classOf(column)} aria-sort={order} title={column.hint}>
      {column.sort && onSort ? (
        <button type="button" onClick={() => onSort(next)}>
          {column.title}
        </button>
      ) : (
        column.title
      )}
    </th>
  );
}

export function Table<Row>({ columns: offered, rows, rowKey, empty, sort, onSort, isStacked }: TableProps<Row>) {
  if (rows.length === 0) return <div class="table">{empty ?? <Empty title={common.nothing} />}</div>;
  const columns = offered.filter(({ appliesTo }) => !appliesTo || rows.some(appliesTo));
  return (
    <div class={isStacked ? "table stacked" : "table"}>
      <table>
        <thead>
          <tr>
            {columns.map((column, index) => (
              <Heading key={index} column={column} sort={sort} onSort={onSort} />
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={rowKey(row)}>
              {columns.map((column, index) => (
                <td key={index} class={classOf(column)} data-title={isStacked ? column.title : undefined}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
