/** This node's memory for result rows, see `RowKeeper`. A full heap would end the process. */
import { getHeapStatistics } from 'node:v8'

const HEAP_BYTES = getHeapStatistics().heap_size_limit

export const RESULT_MEMORY = Object.freeze({
  /** For one read, or one interactive transaction. */
  read: HEAP_BYTES / 2,
  /** For all requests of one call of `apply` together. */
  apply: HEAP_BYTES / 4,
})
