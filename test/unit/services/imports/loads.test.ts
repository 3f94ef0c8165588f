/** Loads with a log that accepts every step. */

import { expect, onTestFinished, test } from 'vitest'
import { Counters, NEWEST_LEVEL } from '../../../../src/base/index.ts'
import { readCommand } from '../../../../src/cluster/codec/command-codec.ts'
import { Admission } from '../../../../src/cluster/index.ts'
import { LoadSteps, type LoadStepsComponents } from '../../../../src/services/imports/load-steps.ts'
import { Loads, type LoadsComponents } from '../../../../src/services/imports/loads.ts'
import { Scratches } from '../../../../src/services/imports/scratches.ts'
import { NO_QUOTAS } from '../../auth/no-quotas.ts'

function loads(scratches: Scratches) {
  const steps: { readonly step: string; readonly data?: Uint8Array }[] = []
  const components = {
    consensus: {
      commitIndex: 0,
      propose: async (data: Uint8Array) => {
        const command = readCommand(data)
        if (command.kind === 'load') steps.push(command.load)
        return { index: 1, term: 1, result: { kind: 'sql', outcome: { kind: 'done', index: 1, result: [] } } }
      },
    },
    router: {
      remoteLeader: () => undefined,
      backOff: (_: unknown, error: unknown) => Promise.reject(error),
    },
    admission: new Admission(),
    identity: { tenants: { usage: { add: () => {} } } },
    rpc: { handle: () => {} },
    featureLevel: { inForce: 8, isServed: true },
    quotas: NO_QUOTAS,
    scratches,
    counters: new Counters(),
  }
  // Only the called methods exist.
  const init = { servedBy: () => '' }
  const way = new LoadSteps(components as unknown as LoadStepsComponents, init)
  const made = new Loads({ ...components, steps: way } as unknown as LoadsComponents, init)
  return { made, steps }
}

test('loads - no memory of the received pieces is retained', async () => {
  const scratches = new Scratches(() => NEWEST_LEVEL)
  onTestFinished(() => scratches.close())
  const { made, steps } = loads(scratches)
  const text = 'INSERT INTO t VALUES(1);'.repeat(60_000)
  const piece = Buffer.alloc(1_000)
  async function* source() {
    for (let at = 0; at < text.length; at += piece.length)
      yield piece.subarray(0, piece.write(text.slice(at, at + piece.length)))
  }
  await made.load(source(), {})
  expect(steps.map(({ step }) => step)).toEqual(['stage', 'commit'])
  expect(Buffer.concat(steps.map(({ data }) => data ?? Buffer.of())).toString()).toBe(text)
})
