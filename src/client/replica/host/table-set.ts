/** The tables that a replica has, those that the app wants, and the order in which the missing ones are loaded. */
import type { CopiedTable } from '../../../api/index.ts'
import { areEqual } from './record-file.ts'

type Tables = readonly CopiedTable[]

export class TableSet {
  /** The tables of the confirmed state. */
  readonly loaded: Tables
  readonly wanted: Tables
  /** The wanted tables that are not loaded with the same conditions and columns. */
  readonly missing: Tables

  constructor(loaded: Tables, wanted: Tables) {
    this.loaded = loaded
    this.wanted = areEqual(wanted, loaded) ? loaded : wanted
    this.missing = wanted.filter((table) => !includes(loaded, table))
  }

  get isComplete(): boolean {
    return this.loaded === this.wanted
  }

  /** The missing tables that the app waits for, or else the first of the others. */
  get next(): Tables {
    return firstToLoad(this.missing)
  }

  wants(tables: Tables): boolean {
    return tables.every((table) => includes(this.wanted, table))
  }

  /** The tables once these have arrived. Other missing ones keep their earlier conditions. */
  with(arrived: Tables): Tables {
    return this.wanted.flatMap(({ name }) => named(arrived, name) ?? named(this.loaded, name) ?? [])
  }
}

export function firstToLoad(tables: Tables): Tables {
  const awaited = tables.filter(({ background }) => !background)
  return awaited.length > 0 ? awaited : tables.slice(0, 1)
}

export function named<Table extends { readonly name: string }>(
  tables: readonly Table[],
  name: string,
): Table | undefined {
  return tables.find((table) => table.name.toLowerCase() === name.toLowerCase())
}

function includes(tables: Tables, table: CopiedTable): boolean {
  return areEqual([named(tables, table.name)], [table])
}
