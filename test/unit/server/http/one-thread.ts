import { test } from 'vitest'

/** For tests whose connections have to stay open. With I/O workers, the main thread closes its own after an answer. */
export const onOneThread = test.skipIf(process.env.IO_WORKERS !== undefined)
