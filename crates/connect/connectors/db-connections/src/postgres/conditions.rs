//! Conditions in SQL for queries of PostgreSQL's catalog.

/// Whether row-level security may hide rows of the table `c` of `pg_class` from the user. It does not if the table is
/// empty, or if the user's policies for reading are `USING (true)`.
pub const HIDES_ROWS: &str = "CASE WHEN c.relrowsecurity AND pg_catalog.row_security_active(c.oid) THEN \
    (c.relkind = 'p' OR pg_catalog.pg_relation_size(c.oid) > 0) AND NOT \
    (SELECT coalesce(bool_or(polpermissive AND allows_all) AND bool_and(polpermissive OR allows_all), false) FROM \
      (SELECT polpermissive, pg_catalog.pg_get_expr(polqual, polrelid) = 'true' AS allows_all \
       FROM pg_catalog.pg_policy WHERE polrelid = c.oid AND polcmd IN ('r', '*') AND polqual IS NOT NULL \
       AND EXISTS (SELECT FROM unnest(polroles) r WHERE CASE r WHEN 0 THEN true ELSE pg_has_role(r, 'usage') END)) own) \
    ELSE false END";

/// Whether no row has null in the column `a` of `pg_attribute`. From PostgreSQL 18, `attnotnull` is also set for a
/// constraint that is `NOT VALID`.
pub const IS_NOT_NULL: &str = "(a.attnotnull AND NOT EXISTS (SELECT FROM pg_catalog.pg_constraint \
    WHERE conrelid = a.attrelid AND contype = 'n' AND NOT convalidated AND a.attnum = ANY (conkey)))";
