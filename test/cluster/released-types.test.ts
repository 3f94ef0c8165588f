/** The public types keep the members of all released versions, and gain no more of the server's internals. */
import { execFile } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { beforeAll, expect, test } from 'vitest'
import { startCluster } from '../../src/testing/index.ts'
import {
  missingMembers,
  type PublicTypes,
  parseMembers,
  publicTypes,
} from '../fixtures/released-programs/members.ts'

const ROOT = join(import.meta.dirname, '../..')
const PROGRAMS = join(ROOT, 'test/fixtures/released-programs')
const RELEASED = readdirSync(PROGRAMS, { withFileTypes: true })
  .filter((entry) => entry.isDirectory())
  .map(({ name }) => ({
    name,
    members: parseMembers(readFileSync(join(PROGRAMS, name, 'members.txt'), 'utf8')),
  }))

/** This list must not grow. Give servers a type of their own instead. */
const INTERNAL = {
  'debros/DatabaseService': 'admit hasReaders',
  'debros/DebrosNode': 'activity encodedWrites lookups openTunnel',
  'debros/GatewayOptions': 'console',
  'debros/IdentityService': 'holderOf revision succeed',
  'debros/MemoryDataDir':
    'applied clusterSecret disk diskMs identity kv olderSettings requestAges seenNodes snapshots',
  'debros/NodeDatabase': 'admit hasReaders',
  'testing/ClusterInit': 'fronts ioWorkers',
}

/**
 * A node, its services and its options share their types with the servers, so whatever is added for a server becomes
 * public. List each member here that is meant for applications, such as `debros/DebrosNode.name`, until it is released.
 */
const ADDED: readonly string[] = []

let current: PublicTypes

beforeAll(() => {
  current = publicTypes(ROOT)
})

test.each(RELEASED)('public types - have all members of $name', ({ members }) => {
  expect(members.size).toBeGreaterThan(300)
  expect(missingMembers(members, current)).toEqual([])
})

test('public types - mark the known internals as deprecated, and have no others', () => {
  // `dataDir` is a string or a `MemoryDataDir`, which is listed already.
  const marked = [...current.tags].filter(
    ([path, tags]) => tags.includes('internal') && !path.includes('.dataDir.'),
  )
  const known = Object.entries(INTERNAL).flatMap(([type, names]) =>
    names.split(' ').map((name) => `${type}.${name}`),
  )
  expect(marked.map(([path]) => path).sort()).toEqual(known)
  expect(marked.filter(([, tags]) => !tags.includes('deprecated'))).toEqual([])
})

test('public types - gain no member by accident where servers use them too', () => {
  const { members, tags } = current
  const partsOf = (type: string) =>
    [...(members.get(type)?.keys() ?? [])].filter((part) => part.startsWith('.'))
  const services = [...members.get('debros/DebrosNode')!].filter(
    ([part]) => !tags.get(`debros/DebrosNode${part}`)?.includes('internal'),
  )
  const options = ['debros/NodeOptions', 'debros/HttpOptions', 'debros/GatewayOptions', 'testing/ClusterInit']
  const added = ['debros/DebrosNode', ...services.map(([, type]) => type), ...options].flatMap((type) =>
    partsOf(type)
      .filter((part) => !RELEASED.some((released) => released.members.get(type)?.has(part)))
      .map((part) => type + part),
  )
  expect(added).toEqual(ADDED)
})

test.each([
  ['a renamed type', 'exports: A~A\nA: .b~B\nB: .c', []],
  ['a lost member', 'exports: A~A\nA: .b~\nA.b: .d', ['A.b.c']],
  ['a member that only some variants have', 'exports: A~A\nA: .b~\nA.b: |c |d', ['A.b.c']],
])('public types - the comparison with %s', (_, now, missing) => {
  const released = parseMembers('exports: A~A\nA: .b~\nA.b: .c')
  const members = parseMembers(now)
  expect(missingMembers(released, { members, tags: new Map() })).toEqual(missing)
})

test('public types - uses that earlier versions allowed still compile', async () => {
  const args = [
    '--ignoreConfig',
    '--noEmit',
    '--strict',
    '--skipLibCheck',
    '--module',
    'nodenext',
    '--types',
    'node',
  ]
  const file = join(PROGRAMS, 'restored.ts')
  const compiled = await promisify(execFile)(join(ROOT, 'node_modules/.bin/tsc'), [...args, file], {
    cwd: ROOT,
  }).catch((error) => error)
  expect(compiled.stdout).toBe('')
})

test('public types - encoded writes are rejected', async () => {
  await using cluster = await startCluster({ nodes: 1 })
  const written = cluster.nodes[0]!.node.encodedWrites.execute({}, {})
  await expect(written).rejects.toMatchObject({ code: 'REQUEST_INVALID', outcome: 'not-applied' })
})
