/** A client in Go, on go-libp2p, which sends requests without waiting for the stream to be accepted. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { MemoryDataDir } from '../../../src/cluster/index.ts'
import { createNode } from '../../../src/index.ts'
import { freePorts } from '../../../src/testing/free-ports.ts'
import { find, GO } from '../../faults/suite/tools.ts'
import { need } from '../../needs.ts'

const run = promisify(execFile)
const SOURCE = fileURLToPath(new URL('.', import.meta.url))
/** The first time, Go loads and compiles go-libp2p. */
const TIMEOUT_MS = 900_000

// Two threads get 32 of 33 connections.
test.for([0, 2])(
  'a program on go-libp2p pings a node with %i I/O workers, and stores and reads keys',
  {
    timeout: TIMEOUT_MS,
  },
  async (threads) => {
    const go = find(GO)
    need(go !== undefined, 'Go')
    const [port] = await freePorts(1)
    const listenAddress = `/ip4/127.0.0.1/tcp/${port}`
    await using node = await createNode({
      dataDir: new MemoryDataDir(),
      listenAddresses: [listenAddress],
      http: { threads },
    })
    const address = `${listenAddress}/p2p/${node.peerId}`
    const requests = [
      { type: 'put', key: 'cup', value: 'dGVh' },
      { type: 'get', key: 'cup' },
      { type: 'list' },
      { type: 'get', key: 'pot' },
    ]
    const { stdout } = await run(go, ['run', '.', address, ...requests.map((one) => JSON.stringify(one))], {
      cwd: SOURCE,
    })
    expect(
      stdout
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line)),
    ).toEqual([
      { success: true },
      { success: true, value: 'dGVh' },
      { success: true, keys: ['cup'] },
      { success: false, error: 'key not found: pot' },
    ])
  },
)
