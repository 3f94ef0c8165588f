import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ProcessCluster } from '../processes/cluster.ts'

test('debros node - SIGHUP reloads the file, and the node keeps running', async () => {
  const directory = await temporaryDirectory('reload')
  const file = join(directory, 'node.yaml')
  writeFileSync(file, 'node: {max_connections: 10}\n')
  await using cluster = await ProcessCluster.start({ nodes: 1, flags: ['--config', file] })
  const [node] = cluster.nodes
  const reloads = async (text: string, answer: string) => {
    writeFileSync(file, text)
    process.kill(node.pid, 'SIGHUP')
    await node.until(answer, async () => node.output.includes(answer))
  }
  await reloads('node: {max_connections: 20}\n', 'reloaded the configuration')
  expect(node.output).toContain('node.max_connections')
  await reloads(
    'node: {max_connections: none}\n',
    'reload failed: the configuration is not valid; keeping the current settings',
  )
  await reloads('database: {foreign_keys: true}\n', 'these changed settings require a restart')
  await cluster.ready()
  expect(await node.stop()).toBe(0)
  await removeDirectory(directory)
})
