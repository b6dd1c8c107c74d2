/**
 * What precedes the creation of a table. A new table beside a namesake, which is a table of the same name in
 * another schema, would let all states begin anew, or give each name a second leader.
 */
import { literalOf } from './sql-text.ts'

/** The key of an advisory lock, "folkmoot" in ASCII. It lets two creations see each other. */
const CREATION_LOCK = 0x666f6c6b6d6f6f74n
/** The process would use this table without the option `schema`. */
const IS_ON_PATH = 'pg_catalog.pg_table_is_visible(class.oid)'
/** The path of a connection string or a role is a decision for one schema. Any other can differ at each start. */
const IS_PATH_UNRELIABLE = `(SELECT source FROM pg_catalog.pg_settings WHERE name = 'search_path')
  NOT IN ('client', 'user', 'database user')`
const BESIDE_NAMESAKE = `%1$I.%3$I exists, so %2$I.%3$I is not created. Pass schema: %1$L to use the existing table, or set the option table if it belongs to another application`
const MISSING_SCHEMA = 'schema "%s" does not exist, and the role %I may not create it'

/** A statement that creates a missing schema, and fails if a namesake may be the table that is meant. */
export function preparationOf(schema: string | undefined, table: string): string {
  return `DO ${literalOf(`DECLARE
      own_schema name := ${schema === undefined ? 'current_schema()' : literalOf(schema)};
      own_table name := ${literalOf(table)};
      other_schema name;
    BEGIN
      PERFORM pg_catalog.pg_advisory_xact_lock(${CREATION_LOCK});
      SELECT nspname INTO other_schema
        FROM pg_catalog.pg_class AS class JOIN pg_catalog.pg_namespace AS space ON space.oid = relnamespace
        WHERE relname = own_table AND nspname <> own_schema AND relkind IN ('r', 'p') AND relpersistence <> 't'
          AND ${schema === undefined ? IS_PATH_UNRELIABLE : IS_ON_PATH}
        ORDER BY class.oid;
      IF FOUND THEN
        RAISE syntax_error_or_access_rule_violation
          USING MESSAGE = format(${literalOf(BESIDE_NAMESAKE)}, other_schema, own_schema, own_table);
      END IF;
      IF own_schema IS NULL OR EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname = own_schema) THEN
        RETURN;
      END IF;
      IF NOT has_database_privilege(current_database(), 'CREATE') THEN
        RAISE insufficient_privilege USING MESSAGE = format(${literalOf(MISSING_SCHEMA)}, own_schema, current_user);
      END IF;
      EXECUTE format('CREATE SCHEMA %I', own_schema);
    END`)};`
}
