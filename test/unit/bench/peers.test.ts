/**
 * Checks which programs are used as peers. All programs, including apt, are replaced by stand-ins in a separate
 * directory.
 */
import { chmod, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { etcd } from '../../../bench/systems/etcd.ts'
import { compareVersions } from '../../../bench/systems/etcd-program.ts'
import { fetchEtcd } from '../../../bench/systems/fetch-etcd.ts'
import { rqlite } from '../../../bench/systems/rqlite.ts'
import { removeDirectory, temporaryDirectory } from '../../processes/children.ts'

let directory: string
let notes: string[]

beforeEach(async () => {
  directory = await temporaryDirectory('peers-test')
  notes = []
  await mkdir(join(directory, 'bin'))
  vi.stubEnv('PATH', join(directory, 'bin'))
  vi.stubEnv('XDG_CACHE_HOME', join(directory, 'cache'))
})

afterEach(async () => {
  vi.unstubAllEnvs()
  await removeDirectory(directory)
})

async function program(name: string, script: string): Promise<string> {
  const file = join(directory, 'bin', name)
  await writeFile(file, `#!/bin/sh\nPATH=/usr/bin:/bin\n${script}\n`)
  await chmod(file, 0o755)
  return file
}

function saysEtcd(version: string): string {
  return `echo "etcd Version: ${version}"`
}

function fetched(): Promise<void> {
  return fetchEtcd((text) => notes.push(text))
}

describe('etcd', () => {
  test('versions - are compared by their numbers', () => {
    const sorted = ['3.7.0', '3.10.1', '3.7.0-rc.1', '3.4.23', '3.7'].sort(compareVersions)
    expect(sorted).toEqual(['3.4.23', '3.7.0-rc.1', '3.7.0', '3.7', '3.10.1'])
  })

  test('fetching - does nothing if there is an etcd', async () => {
    await program('etcd', saysEtcd('3.7.4'))
    await fetched()
    expect(notes).toEqual([])
    expect(await etcd().version()).toBe('3.7.4')
  })

  test("fetching - unpacks Debian's package", async () => {
    await program('apt-get', 'touch etcd-server_3.4.deb')
    const unpack = 'mkdir -p usr/bin; printf "#!/bin/sh\\necho etcd Version: 3.4.23\\n" > usr/bin/etcd'
    await program('dpkg-deb', `${unpack}; chmod +x usr/bin/etcd`)
    await fetched()
    expect(notes).toEqual([expect.stringContaining('Debian')])
    expect(await etcd().version()).toBe('3.4.23')
  })

  test('a program that is not etcd is refused', async () => {
    const other = await program('other', 'echo something else')
    await expect(etcd(other).version()).rejects.toThrow(`${other} is not an etcd`)
  })
})

describe('rqlite', () => {
  test('version - is what rqlited prints on stderr', async () => {
    const rqlited = await program('rqlited', 'echo "rqlited v10.0.1 linux amd64 go1.26" >&2')
    expect(await rqlite(rqlited).version()).toBe('10.0.1')
  })

  test("debros's own rqlited is refused", async () => {
    const ours = await program('rqlited', 'echo "debros 0.1.0 linux x64"')
    await expect(rqlite(ours).version()).rejects.toThrow('is not a rqlited of rqlite')
  })
})
