import { once } from 'node:events'
import { linkSync, mkdirSync, readdirSync, utimesSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { removeAbandonedFolders } from '../../../src/deploy/app-folders.ts'
import { removeDirectory, temporaryDirectory } from '../../processes/children.ts'

const NO_PID = 99_999_999

test.each([
  ['of a killed node', `${NO_PID}-abcdef`, 'dead', 1, false],
  ['of a killed node with our process id', `${process.pid}-abcdef`, 'dead', 1, false],
  ['of a node that was killed while its app started', `${NO_PID}-abcdef`, 'none', 99, false],
  ['of a running node', `${process.ppid}-abcdef`, 'dead', 99, true],
  ['of a node in another container', `${NO_PID}-abcdef`, 'live', 99, true],
  ['of an app that starts in another container', `${NO_PID}-abcdef`, 'none', 1, true],
  ['with a similar name', 'backup', 'none', 99, true],
])('app folders - one %s', async (_, name, socket, ageMinutes, stays) => {
  const parent = await temporaryDirectory('f')
  onTestFinished(() => removeDirectory(parent))
  const folder = join(parent, `debros-app-${name}`)
  mkdirSync(folder)
  const server = createServer().listen(join(parent, 'socket'))
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  if (socket !== 'none') linkSync(join(parent, 'socket'), join(folder, 'http'))
  if (socket === 'dead') await once(server.close(), 'close')
  const time = new Date(Date.now() - ageMinutes * 60_000)
  utimesSync(folder, time, time)
  await removeAbandonedFolders(parent)
  expect(readdirSync(parent).includes(`debros-app-${name}`)).toBe(stays)
})
