/**
 * Tracks which tables a local replica has and which the app wants, and decides the order in which to load the missing
 * ones.
 */
import type { CopiedTable } from '../../../api/index.ts'
import { areEqual } from './record-file.ts'

type Tables = readonly CopiedTable[]

export class TableSet {
  /** The tables of the confirmed state. */
  readonly loaded: Tables
  readonly wanted: Tables
  /** The wanted tables that are not loaded yet, or were loaded with different conditions or columns. */
  readonly missing: Tables

  constructor(loaded: Tables, wanted: Tables) {
    this.loaded = loaded
    this.wanted = areEqual(wanted, loaded) ? loaded : wanted
    this.missing = wanted.filter((table) => !includes(loaded, table))
  }

  get isComplete(): boolean {
    return this.loaded === this.wanted
  }

  /** The tables to load next: the missing ones that the app waits for, or else the first missing background table. */
  get next(): Tables {
    return firstToLoad(this.missing)
  }

  /**
   * Whether to continue loading `tables`: they must still be wanted, and must not delay a table that the app is waiting
   * for.
   */
  mayKeepLoading(tables: Tables): boolean {
    const due = this.missing.every(({ background }) => background) ? this.missing : this.next
    return tables.every((table) => includes(due, table))
  }

  /** The table list once `arrived` is loaded. Tables that are still missing keep their previous conditions. */
  with(arrived: Tables): Tables {
    const present = [...arrived, ...this.loaded]
    return this.wanted.flatMap((table) =>
      includes(present, table) ? table : (named(present, table.name) ?? []),
    )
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
  const found = named(tables, table.name)
  const partOf = ({ where = [], columns, omit = [] }: CopiedTable): object => [where, columns, omit]
  return found !== undefined && areEqual(partOf(found), partOf(table))
}
