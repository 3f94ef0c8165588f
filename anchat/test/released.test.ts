/** Rooms as released versions have stored them: in keys up to 0.3.0, and in tables since 0.4.0. */
import { globSync } from 'node:fs'
import { basename, join } from 'node:path'
import { newClient } from 'debros/client'
import { expect, test } from 'vitest'
import { createAuthorizer } from '../../src/api/access/index.ts'
import { createNode } from '../../src/index.ts'
import { unpackTarball } from '../../test/fixtures/released/copied.ts'
import { temporaryDirectory } from '../../test/unit/cli/temporary-directory.ts'
import type { Line } from '../src/core/lines.ts'
import { Session } from '../src/core/session.ts'
import { walletFromFile } from '../src/core/wallet.ts'
import { setUp } from '../src/setup.ts'
import { type Nick, OPERATOR, USERS, walletFileOf } from './released/people.ts'

const RELEASED = join(import.meta.dirname, 'released')
const VERSIONS = globSync('*.tar.gz', { cwd: RELEASED }).map((file) => basename(file, '.tar.gz'))

test.for(VERSIONS)(
  'public, private and direct rooms of %s keep their history, and go on',
  { tags: 'ci' },
  async (version) => {
    const directory = temporaryDirectory()
    unpackTarball(join(RELEASED, `${version}.tar.gz`), directory)
    await using stack = new AsyncDisposableStack()
    const node = stack.use(
      await createNode({
        ...{ dataDir: join(directory, 'node'), listenAddresses: ['/ip4/127.0.0.1/tcp/0'] },
        authorizer: createAuthorizer(USERS),
      }),
    )
    await expect.poll(() => node.cluster.ready).toBe(true)
    const connect = (config = {}) =>
      stack.use(newClient({ appName: 'anchat', bootstrapPeers: node.multiaddrs, ...config }))
    expect(await setUp(connect({ credentials: OPERATOR }))).toBe(version === '0.3.0')

    const person = async (nick: Nick) => {
      const lines: Line[] = []
      const session = new Session({
        ...{ client: connect(), wallet: walletFromFile(walletFileOf(nick)), display: 'page' },
        onLine: (line) => void lines.push(line),
      })
      stack.defer(() => session.stop())
      await session.start()
      expect(session.nick).toBe(nick)
      /** Messages and errors by room. All direct ones are under `@`. */
      const heard = () => {
        const rooms: Record<string, string[]> = {}
        for (const { kind, room = '', from, text } of lines) {
          const name = room.replace(/^@.*/, '@')
          if (kind === 'message' || kind === 'error')
            rooms[name] = [...(rooms[name] ?? []), `${from?.name}: ${text}`]
        }
        return rooms
      }
      return { session, heard }
    }
    const [anna, bert, carl] = [await person('anna'), await person('bert'), await person('carl')]
    for (const text of ['/join den', 'private again']) expect(await bert.session.type(text)).toBe('done')
    for (const text of ['/join tea', 'public again', `/msg ${anna.session.address} direct again`])
      expect(await carl.session.type(text)).toBe('done')

    const tea = ['anna: before bert', 'bert: public', 'anna: unread', 'carl: public again']
    const den = ['anna: private', 'anna: without carl', 'bert: private again']
    const direct = ['anna: direct', 'carl: direct reply', 'carl: direct again']
    await expect.poll(anna.heard).toEqual({ tea, den, '@': direct })
    // Nobody reads what was written before they joined, or after they were removed.
    await expect.poll(bert.heard).toEqual({ tea: tea.slice(1), den })
    await expect.poll(carl.heard).toEqual({ tea: tea.slice(3), den: den.slice(0, 1), '@': direct })
  },
)
