/** Reads what PostgreSQL's catalogs say about the tables to import. Definitions are PostgreSQL's own text. */
import type { PostgresSource } from './source.ts'

export interface SourceTable {
  readonly oid: number
  readonly schema: string
  readonly name: string
  /** The qualified and quoted name. */
  readonly reference: string
  readonly hasHeirs: boolean
}

export interface ChosenTable extends SourceTable {
  /** As `--exclude` takes it. */
  readonly label: string
  /** A FROM clause for its rows, with the alias `source`. */
  readonly from: string
}

interface Heir {
  readonly oid: number
  readonly reference: string
  /** Whether its rows belong to the ancestor, because no listed table is at or above it. */
  readonly isOwn: boolean
  /** The columns that the ancestor lacks. */
  readonly extraColumns: readonly string[]
  /** The unique keys that the ancestor lacks. */
  readonly extraKeys: readonly string[]
}

export interface SourceColumn {
  readonly table: number
  readonly number: number
  readonly name: string
  readonly declared: string
  /** The name of the type under any domains, if it is built in or from an extension. Otherwise "". */
  readonly base: string
  /** The base type's modifier, such as a vector's dimensions. -1 if it has none. */
  readonly modifier: number
  /** `pg_type.typcategory`: A for arrays, C for composite types, E for enums. */
  readonly category: string
  /** For an array, the name and the category of its elements' type. Otherwise "". */
  readonly element: string
  readonly elementCategory: string
  /** The function for the type's binary form. */
  readonly send: string
  readonly labels: readonly string[]
  readonly isRequired: boolean
  readonly isGenerated: boolean
  readonly hasLooseCollation: boolean
  /** The default, or the expression of a generated column. */
  readonly expression: string | null
  readonly isConstant: boolean
  /** The sequence of an identity or serial column. */
  readonly sequence: string | null
}

export interface SourceIndex {
  readonly table: number
  readonly name: string
  readonly definition: string
  readonly isPrimary: boolean
  readonly isUnique: boolean
  /** Whether it is a valid B-tree or hash index. */
  readonly isUsable: boolean
  readonly isDeferrable: boolean
  /** Whether it is unique with NULLS NOT DISTINCT, and a key can be NULL. */
  readonly hasEqualNulls: boolean
  /** Whether it is unique with a collation under which different texts are equal. */
  readonly hasLooseCollation: boolean
  /** For each key, its column's number, or 0 for an expression. */
  readonly columns: readonly number[]
  readonly keys: readonly string[]
  readonly predicate: string | null
  /** The columns in its expressions and its predicate, and perhaps others of the index. */
  readonly mentions: readonly number[]
  readonly descending: readonly boolean[]
}

export interface SourceConstraint {
  readonly table: number
  readonly name: string
  readonly ownName: string
  readonly definition: string
  /** CHECK, a domain's CHECK, NOT NULL that is NOT VALID, foreign key, or exclusion. */
  readonly kind: 'c' | 'd' | 'n' | 'f' | 'x'
  /** For the first three kinds. That of a domain calls its column VALUE. */
  readonly expression: string | null
  readonly isValid: boolean
  readonly columns: readonly number[]
  /** The rest is for foreign keys. */
  readonly parent: number
  readonly parentReference: string
  readonly parentColumns: readonly number[]
  readonly onUpdate: string
  readonly onDelete: string
  readonly isDeferred: boolean
  readonly isDeferrable: boolean
  readonly isFullMatch: boolean
  /** False if it has a PERIOD, or its action names columns. */
  readonly isPlain: boolean
}

/** Something that the import does not carry over. */
export interface LeftBehind {
  readonly kind: string
  readonly name: string
  readonly definition: string
}

export interface SourceCatalog {
  readonly columns: readonly SourceColumn[]
  readonly indexes: readonly SourceIndex[]
  readonly constraints: readonly SourceConstraint[]
  readonly partitionsNotNull: readonly Omit<LeftBehind, 'kind'>[]
  readonly others: readonly LeftBehind[]
}

/** By the letter in `onUpdate` and `onDelete`. */
export const ACTIONS: Readonly<Record<string, string>> = {
  r: 'RESTRICT',
  c: 'CASCADE',
  n: 'SET NULL',
  d: 'SET DEFAULT',
}

const inSchemas = (column: string): string =>
  `${column} IN (SELECT oid FROM pg_namespace WHERE nspname = ANY ($1))`
const isOwn = (catalog: string, oid: string): string =>
  `NOT EXISTS (SELECT FROM pg_depend WHERE classid = '${catalog}'::regclass AND objid = ${oid} AND deptype = 'e')`

const uniqueKeysOf = (table: string): string =>
  `SELECT substring(pg_get_indexdef(indexrelid) FROM ' USING .*') FROM pg_index WHERE indisunique AND indrelid = ${table}`

export function readTables(source: PostgresSource, schemas: readonly string[]): Promise<SourceTable[]> {
  return source.rows(
    `SELECT c.oid, nspname AS schema, relname AS name, format('%I.%I', nspname, relname) AS reference,
      relkind = 'r' AND EXISTS (SELECT FROM pg_inherits WHERE inhparent = c.oid) AS "hasHeirs"
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE nspname = ANY ($1) AND relkind IN ('r', 'p') AND NOT relispartition AND ${isOwn('pg_class', 'c.oid')}
    ORDER BY nspname, relname`,
    schemas,
  )
}

export function readHeirs(
  source: PostgresSource,
  { oid }: SourceTable,
  listed: readonly SourceTable[],
): Promise<Heir[]> {
  return source.rows(
    `WITH RECURSIVE heir (oid, own) AS (SELECT $1::oid, true
      UNION SELECT inhrelid, own AND inhrelid <> ALL ($2) FROM heir JOIN pg_inherits ON inhparent = heir.oid)
    SELECT oid, oid::regclass::text AS reference, bool_and(own) AS "isOwn",
      ARRAY(SELECT attname::text FROM pg_attribute WHERE attrelid = heir.oid AND attnum > 0 AND NOT attisdropped
        EXCEPT SELECT attname::text FROM pg_attribute WHERE attrelid = $1) AS "extraColumns",
      ARRAY(${uniqueKeysOf('heir.oid')} EXCEPT ${uniqueKeysOf('$1')}) AS "extraKeys"
    FROM heir WHERE oid <> $1 GROUP BY oid`,
    oid,
    listed.map((table) => table.oid),
  )
}

export async function usedSchemas(source: PostgresSource): Promise<string[]> {
  const isUsers = "nspname !~ '^pg_' AND nspname <> 'information_schema'"
  const rows = await source.rows<{ name: string }>(
    `SELECT nspname AS name FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE relkind IN ('r', 'p', 'v', 'm', 'f', 'S') AND ${isUsers}
    UNION SELECT nspname FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace WHERE ${isUsers} ORDER BY 1`,
  )
  return rows.map(({ name }) => name)
}

const COLUMNS = `
SELECT attrelid AS "table", attnum AS number, attname AS name, format_type(atttypid, atttypmod) AS declared,
  CASE WHEN base.typnamespace = 'pg_catalog'::regnamespace OR NOT ${isOwn('pg_type', 'base.oid')} THEN base.typname ELSE '' END AS base,
  chain.modifier, base.typcategory AS category, base.typsend::regproc::text AS send,
  coalesce(element.typname, '') AS element, coalesce(element.typcategory::text, '') AS "elementCategory",
  ARRAY(SELECT enumlabel::text FROM pg_enum WHERE enumtypid = base.oid ORDER BY enumsortorder) AS labels,
  attnotnull AND NOT EXISTS (SELECT FROM pg_constraint
    WHERE conrelid = attrelid AND contype = 'n' AND conkey[1] = attnum AND NOT convalidated) OR chain.required AS "isRequired", attgenerated <> '' AS "isGenerated",
  EXISTS (SELECT FROM pg_collation WHERE oid = attcollation AND NOT collisdeterministic) AS "hasLooseCollation",
  e.expression,
  e.tree !~ '[{](SQLVALUEFUNCTION|COERCEVIAIO)' AND NOT EXISTS (
    SELECT FROM regexp_matches(e.tree, ':(?:op)?funcid ([0-9]+)', 'g') called JOIN pg_proc p ON p.oid = called[1]::oid
    WHERE provolatile <> 'i' OR pronamespace <> 'pg_catalog'::regnamespace) AS "isConstant",
  CASE WHEN attidentity <> '' THEN pg_get_serial_sequence(attrelid::regclass::text, attname) ELSE (
    SELECT s.oid::regclass::text FROM pg_depend JOIN pg_class s ON s.oid = refobjid AND s.relkind = 'S'
    WHERE classid = 'pg_attrdef'::regclass AND objid = d.oid AND refclassid = 'pg_class'::regclass
      AND e.expression = format('nextval(%L::regclass)', s.oid::regclass)) END AS sequence
FROM pg_attribute
JOIN pg_type own ON own.oid = atttypid
LEFT JOIN pg_attrdef d ON adrelid = attrelid AND adnum = attnum
CROSS JOIN LATERAL (SELECT coalesce(pg_get_expr(adbin, adrelid), pg_get_expr(own.typdefaultbin, 0)) AS expression,
  coalesce(adbin::text, own.typdefaultbin::text, '') AS tree) e
CROSS JOIN LATERAL (
  WITH RECURSIVE step (type, modifier, required, depth) AS (
    SELECT atttypid, atttypmod, false, 0
    UNION ALL SELECT typbasetype, typtypmod, required OR typnotnull, depth + 1 FROM step JOIN pg_type t ON t.oid = type AND typtype = 'd')
  SELECT * FROM step ORDER BY depth DESC LIMIT 1) chain
JOIN pg_type base ON base.oid = chain.type
LEFT JOIN pg_type element ON element.oid = base.typelem AND base.typcategory = 'A'
WHERE attrelid = ANY ($1) AND attnum > 0 AND NOT attisdropped ORDER BY attrelid, attnum`

/** These two also return what single partitions have of their own. */
const WITH_PARTITIONS =
  '(SELECT unnest($1::oid[]) UNION SELECT relid::oid FROM unnest($1::oid[]) root, pg_partition_tree(root))'
const INDEXES = `
SELECT indrelid AS "table", relname AS name, pg_get_indexdef(indexrelid) AS definition,
  indisprimary AS "isPrimary", indisunique AS "isUnique",
  amname IN ('btree', 'hash') AND indisvalid AS "isUsable", NOT indimmediate AS "isDeferrable",
  indisunique AND coalesce((to_jsonb(i) ->> 'indnullsnotdistinct')::boolean, false) AND (indexprs IS NOT NULL
      OR EXISTS (SELECT FROM pg_attribute WHERE attrelid = indrelid AND attnum = ANY (indkey) AND NOT attnotnull)) AS "hasEqualNulls",
  indisunique AND EXISTS (SELECT FROM pg_collation WHERE oid = ANY (indcollation) AND NOT collisdeterministic) AS "hasLooseCollation",
  ARRAY(SELECT pg_get_indexdef(indexrelid, k, false) FROM generate_series(1, indnkeyatts) k) AS keys,
  pg_get_expr(indpred, indrelid) AS predicate,
  ARRAY(SELECT refobjsubid FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = indexrelid
    AND refclassid = 'pg_class'::regclass AND refobjid = indrelid) AS mentions,
  ARRAY(SELECT indkey[k]::int FROM generate_series(0, indnkeyatts - 1) k) AS columns,
  ARRAY(SELECT indoption[k] & 1 = 1 FROM generate_series(0, indnkeyatts - 1) k) AS descending
FROM pg_index i JOIN pg_class c ON c.oid = indexrelid JOIN pg_am am ON am.oid = relam
WHERE indrelid IN ${WITH_PARTITIONS} AND NOT relispartition AND NOT indisexclusion ORDER BY relname`
const CONSTRAINTS = `
WITH RECURSIVE typed ("table", number, type) AS (
  SELECT attrelid, attnum, atttypid FROM pg_attribute WHERE attrelid = ANY ($1) AND attnum > 0 AND NOT attisdropped
  UNION ALL SELECT "table", number, CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END
  FROM typed JOIN pg_type t ON t.oid = type AND (typtype = 'd' OR typcategory = 'A'))
SELECT coalesce("table", conrelid) AS "table", conname AS "ownName",
  format('%s on %s', conname, coalesce("table", conrelid)::regclass) AS name,
  format('ALTER %s ADD CONSTRAINT %I %s', CASE contypid WHEN 0 THEN 'TABLE ' || conrelid::regclass ELSE 'DOMAIN ' || contypid::regtype END,
    conname, pg_get_constraintdef(c.oid)) AS definition,
  CASE WHEN contypid <> 0 THEN 'd' WHEN contype IN ('c', 'n', 'f') THEN contype::text ELSE 'x' END AS kind,
  CASE contype WHEN 'n' THEN (SELECT format('%I IS NOT NULL', attname) FROM pg_attribute WHERE attrelid = conrelid AND attnum = conkey[1])
    ELSE pg_get_expr(conbin, conrelid) END AS expression,
  convalidated AS "isValid", coalesce(conkey, array_remove(ARRAY[number], NULL))::int[] AS columns,
  confrelid AS parent, confrelid::regclass::text AS "parentReference", confkey::int[] AS "parentColumns",
  confupdtype AS "onUpdate", confdeltype AS "onDelete", condeferred AS "isDeferred", condeferrable AS "isDeferrable",
  confmatchtype = 'f' AND cardinality(conkey) > 1 AS "isFullMatch",
  to_jsonb(c) ->> 'confdelsetcols' IS NULL AND to_jsonb(c) ->> 'conperiod' IS DISTINCT FROM 'true' AS "isPlain"
FROM pg_constraint c LEFT JOIN typed ON type = contypid AND contype = 'c'
WHERE type IS NOT NULL OR conrelid IN ${WITH_PARTITIONS} AND conparentid = 0 AND (conislocal OR conrelid = ANY ($1))
  AND to_jsonb(c) ->> 'conenforced' IS DISTINCT FROM 'false'
  AND (contype IN ('f', 'c') OR contype = 'n' AND NOT convalidated OR conindid IN (SELECT indexrelid FROM pg_index WHERE indisexclusion))
ORDER BY conname`

/** These are no rows of `pg_constraint` before PostgreSQL 18. */
const PARTITIONS_NOT_NULL = `
SELECT format('%s.%I', relid, own.attname) AS name,
  format('ALTER TABLE %s ALTER %I SET NOT NULL', relid, own.attname) AS definition
FROM unnest($1::oid[]) root, pg_partition_tree(root) JOIN pg_attribute own ON own.attrelid = relid AND own.attnotnull
JOIN pg_attribute above ON above.attrelid = parentrelid AND above.attname = own.attname AND NOT above.attnotnull`

const OTHERS = `
SELECT CASE relkind WHEN 'v' THEN 'view' ELSE 'materialized view' END AS kind, c.oid::regclass::text AS name,
  format('CREATE %sVIEW %s AS%s', CASE relkind WHEN 'm' THEN 'MATERIALIZED ' END, c.oid::regclass, pg_get_viewdef(c.oid)) AS definition
FROM pg_class c WHERE ${inSchemas('relnamespace')} AND relkind IN ('v', 'm') AND ${isOwn('pg_class', 'c.oid')}
UNION ALL SELECT CASE WHEN relispartition THEN 'partition of a table in another schema' WHEN relkind = 'f' THEN 'foreign table'
  ELSE 'table of an extension' END, c.oid::regclass::text, ''
FROM pg_class c WHERE ${inSchemas('relnamespace')} AND relkind IN ('r', 'f') AND CASE WHEN relispartition
  THEN NOT (SELECT ${inSchemas('r.relnamespace')} FROM pg_class r WHERE r.oid = pg_partition_root(c.oid))
  ELSE relkind = 'f' OR NOT ${isOwn('pg_class', 'c.oid')} END
UNION ALL SELECT CASE prokind WHEN 'p' THEN 'procedure' WHEN 'a' THEN 'aggregate' ELSE 'function' END, p.oid::regprocedure::text,
  CASE prokind WHEN 'a' THEN '' ELSE pg_get_functiondef(p.oid) END
FROM pg_proc p WHERE ${inSchemas('pronamespace')} AND ${isOwn('pg_proc', 'p.oid')}
  AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_proc'::regclass AND objid = p.oid AND deptype = 'i')
UNION ALL SELECT 'trigger', format('%s on %s', tgname, tgrelid::regclass), pg_get_triggerdef(t.oid)
FROM pg_trigger t JOIN pg_class c ON c.oid = tgrelid JOIN pg_proc p ON p.oid = tgfoid
WHERE NOT tgisinternal AND (${inSchemas('relnamespace')} OR ${inSchemas('pronamespace')})
UNION ALL SELECT 'policy', format('%s on %I.%I', policyname, schemaname, tablename),
  format('CREATE POLICY %I ON %I.%I AS %s FOR %s TO %s', policyname, schemaname, tablename, permissive, cmd, array_to_string(roles, ', '))
    || coalesce(' USING (' || qual || ')', '') || coalesce(' WITH CHECK (' || with_check || ')', '')
FROM pg_policies WHERE schemaname = ANY ($1)
UNION ALL SELECT 'rule', format('%s on %I.%I', rulename, schemaname, tablename), definition FROM pg_rules WHERE schemaname = ANY ($1)
UNION ALL SELECT 'constraint', format('%s on %s', conname, contypid::regtype),
  format('ALTER DOMAIN %s ADD CONSTRAINT %I %s', contypid::regtype, conname, pg_get_constraintdef(oid))
FROM pg_constraint WHERE contypid <> 0 AND contype = 'c' AND connamespace <> 'information_schema'::regnamespace
  AND NOT EXISTS (SELECT FROM pg_attribute JOIN pg_class c ON c.oid = attrelid WHERE atttypid = contypid AND relkind IN ('r', 'p'))
UNION ALL SELECT 'sequence', format('%I.%I', schemaname, sequencename),
  format('CREATE SEQUENCE %I.%I INCREMENT %s', schemaname, sequencename, increment_by)
    || coalesce(' START ' || last_value::numeric + increment_by, '')
FROM pg_sequences WHERE schemaname = ANY ($1)
UNION ALL SELECT 'extension', extname::text, format('CREATE EXTENSION %I', extname) FROM pg_extension WHERE extname <> 'plpgsql'
UNION ALL SELECT 'large objects', count(*)::text, '' FROM pg_largeobject_metadata HAVING count(*) > 0
ORDER BY 1, 2`

export async function readCatalog(
  source: PostgresSource,
  schemas: readonly string[],
  tables: readonly SourceTable[],
): Promise<SourceCatalog> {
  const oids = tables.map(({ oid }) => oid)
  return {
    columns: await source.rows(COLUMNS, oids),
    indexes: await source.rows(INDEXES, oids),
    constraints: await source.rows(CONSTRAINTS, oids),
    partitionsNotNull: await source.rows(PARTITIONS_NOT_NULL, oids),
    others: await source.rows(OTHERS, schemas),
  }
}
