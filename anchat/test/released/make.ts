/** Chats with the Anchat and the node of a released version, and keeps the node's directory. See README.md. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { commitOf } from '../../../scripts/releases.ts'
import { writeTarball } from '../../../test/fixtures/released/copied.ts'
import { temporaryDirectory } from '../../../test/processes/children.ts'
import { releasedProgram } from '../../../test/upgrades/released-program.ts'
import type { Line } from '../../src/core/lines.ts'
import type { Session } from '../../src/core/session.ts'
import { type Nick, OPERATOR, USERS, walletFileOf } from './people.ts'

const commit = commitOf(process.argv[2] ?? '')
if (commit === undefined) throw new Error('usage: make.ts VERSION')
const { root, missing } = await releasedProgram(commit)
assert.ok(root, missing)
execFileSync(process.execPath, ['scripts/install.js', 'anchat'], { cwd: root })
const load = (path: string) => import(join(root, path))
const { createAuthorizer, createNode } = await load('dist/index.js')
const { newClient } = await load('dist/client/index.js')
const released = {
  ...(await load('anchat/src/core/session.ts')),
  ...(await load('anchat/src/core/wallet.ts')),
}

async function until(holds: () => boolean): Promise<void> {
  for (const endMs = Date.now() + 60_000; !holds(); await new Promise((resolve) => setTimeout(resolve, 20)))
    assert.ok(Date.now() < endMs, `timed out: ${holds}`)
}

async function chat(bootstrapPeers: readonly string[]): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const connect = (config = {}) => stack.use(newClient({ appName: 'anchat', bootstrapPeers, ...config }))
  if (existsSync(join(root!, 'anchat/src/setup.ts')))
    await (await load('anchat/src/setup.ts')).setUp(connect({ credentials: OPERATOR }))
  const person = async (nick: Nick) => {
    const lines: Line[] = []
    const session: Session = new released.Session({
      ...{ client: connect(), wallet: released.walletFromFile(walletFileOf(nick)), nick },
      onLine: (line: Line) => void lines.push(line),
    })
    await session.start()
    stack.defer(() => session.stop())
    const type = async (...texts: string[]): Promise<void> => {
      for (const text of texts) await session.type(text)
      assert.deepEqual(
        lines.filter(({ kind }) => kind === 'error'),
        [],
      )
    }
    const hears = (wanted: string) => until(() => lines.some(({ text }) => text === wanted))
    return { session, type, hears }
  }
  const [anna, bert, carl] = [await person('anna'), await person('bert'), await person('carl')]

  await anna.type('/create tea Everything about tea', 'before bert')
  await bert.type('/join tea', 'public')
  await anna.type('/private den', `/invite ${bert.session.address}`, `/invite ${carl.session.address}`)
  for (const guest of [bert, carl]) await guest.type('/join den')
  await anna.type('private')
  await carl.hears('private')
  await anna.type(`/kick ${carl.session.address}`, 'without carl', `/msg ${carl.session.address} direct`)
  await carl.hears('direct')
  await carl.type(`/msg ${anna.session.address} direct reply`)
  await anna.hears('direct reply')
  await bert.hears('without carl')
  await bert.session.stop()
  await anna.type('/join tea', 'unread')
}

const directory = await temporaryDirectory('anchat')
{
  await using node = await createNode({
    ...{ dataDir: join(directory, 'node'), listenAddresses: ['/ip4/127.0.0.1/tcp/0'] },
    ...{ authorizer: createAuthorizer(USERS), openToWallets: true },
  })
  await until(() => node.cluster.ready)
  await chat(node.multiaddrs)
}
await writeTarball(join(import.meta.dirname, `${process.argv[2]}.tar.gz`), directory, ['node'])
