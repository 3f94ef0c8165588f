import { once } from 'node:events'
import { createServer } from 'node:net'
import { expect, test } from 'vitest'
import { isListening } from '../../../../src/cli/connect/listening-user.ts'

test.skipIf(process.platform !== 'linux')(
  "isListening - finds only this user's open port (needs Linux)",
  async () => {
    const server = createServer().listen(0, '127.0.0.1')
    await once(server, 'listening')
    const [uid, { port }] = [process.geteuid(), server.address()]
    expect([isListening(uid, port), isListening(uid + 1, port)]).toEqual([true, false])
    await once(server.close(), 'close')
    expect(isListening(uid, 0)).toBe(false)
  },
)
