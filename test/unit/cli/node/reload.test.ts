import { expect, test } from 'vitest'
import { createReload } from '../../../../src/cli/node/reload.ts'
import { resolveConfig } from '../../../../src/node/config/resolve.ts'
import { recordingLogger } from '../recording-logger.ts'

const read = (text: string) => resolveConfig({ file: { name: 'f', text } })

test('reload - applies what can change, names the rest, and keeps everything if the file is wrong', () => {
  const logger = recordingLogger()
  const changes: unknown[] = []
  const node = { adjust: (settings: object) => changes.push(settings) }
  const logging = { setLevel: (level: string) => changes.push(level) }
  let text = ''
  const reload = createReload(node, { ...logging, logger }, read(''), () => read(text))
  text = 'logging: {level: debug}\nnode: {max_connections: 7, id: other}'
  for (let i = 0; i < 2; i++) reload()
  const change = ['debug', { discoveryIntervalMs: 15_000, maxConnections: 7 }]
  expect(changes).toEqual([...change, ...change])
  const lines = JSON.stringify(logger.lines)
  expect(lines.split('these changed settings require a restart')).toHaveLength(3)
  text = 'logging: {level: loud}'
  reload()
  expect(changes).toHaveLength(4)
})
