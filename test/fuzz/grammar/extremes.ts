/** What random expressions would hardly ever produce: huge values, and damage in the places that the engine reads. */
import type { World } from './world.ts'

/** Up to twice the inline reader's limit. */
export function hugeValue(w: World): string {
  const bytes = Math.ceil(2 ** (5 + w.below(131) / 10))
  return w.pick([
    `printf('%.*c', ${bytes}, 'x')`,
    `zeroblob(${bytes})`,
    `replace(hex(zeroblob(${Math.ceil(bytes / 4)})), '0', 'é')`,
    `geopoly_svg(geopoly_regular(0, 0, 1, 1000), printf('%.*c', ${Math.min(bytes, 130_000)}, 'x'))`,
  ])
}

/** The statements of one request. */
export function sabotage(w: World): string[] {
  const table = w.relation('table').name
  const own = w.pick([
    ['debros_rules', 'on_table, action, allow'],
    ['debros_devices', 'device, owner, last, mark, refused'],
  ])
  return w.pick([
    [
      `DROP TABLE IF EXISTS ${own[0]}`,
      `CREATE VIRTUAL TABLE ${own[0]} USING rtree(${own[1]})`,
      w.pick([`DELETE FROM ${own[0]}_node`, `UPDATE ${own[0]}_node SET data = x'ffff'`]),
    ],
    [
      `CREATE VIRTUAL TABLE temp.${table} USING fts5(a)`,
      `INSERT INTO temp.${table} VALUES ('one two')`,
      `UPDATE temp.${table}_data SET block = x'ff' WHERE id > 10`,
      `SELECT * FROM temp.${table}('one')`,
    ],
    [
      'CREATE VIRTUAL TABLE IF NOT EXISTS tree USING rtree(id, a, b)',
      "CREATE TABLE IF NOT EXISTS checked (a CHECK (rtreecheck('tree') IS NOT NULL))",
      'INSERT INTO checked VALUES (1)',
      w.pick(['DELETE FROM tree_node', "UPDATE tree_node SET data = x'ffff'"]),
    ],
  ])
}
