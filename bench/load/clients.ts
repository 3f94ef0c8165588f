/** Runs the client library in a separate process, which carries out its plan (JSON on standard input), and prints a LoadResult. */
import { text } from 'node:stream/consumers'
import type { ClientsPlan } from './clients-plan.ts'
import { runClosedLoop } from './closed-loop.ts'
import { connectLibrary } from './library.ts'

const plan = JSON.parse(await text(process.stdin)) as ClientsPlan
const session = await connectLibrary(plan)
const result = await runClosedLoop(plan, session.call)
await session.close()
process.stdout.write(JSON.stringify(result))
