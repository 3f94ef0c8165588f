/** scripts/install.sh and uninstall.sh, in a temporary directory, with a stand-in for the executable. */
import { spawnSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { run as runDebros } from '../../../src/cli/program.ts'
import { need } from '../../needs.ts'
import { temporaryDirectory } from '../cli/temporary-directory.ts'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const UNITS = ['debros-gateway.service', 'debros-node.service']

function run(script: string, ...args: readonly string[]) {
  const { status, stderr } = spawnSync(join(ROOT, 'scripts', script), args, { encoding: 'utf8' })
  return { status, stderr }
}

function standIn(version: string): string {
  const file = join(temporaryDirectory(), 'debros')
  writeFileSync(file, `#!/bin/sh\necho ${version}\n`, { mode: 0o755 })
  return file
}

test('install - an upgrade keeps data and settings, and so does removing it', () => {
  const root = temporaryDirectory()
  const inside = (...path: string[]) => join(root, 'opt/debros', ...path)
  expect(run('install.sh', '--root', root, standIn('one'))).toEqual({ status: 0, stderr: '' })
  expect(readdirSync(inside()).sort()).toEqual(['bin', 'configs', 'data', 'keys', 'logs'])
  expect(statSync(inside('data')).mode & 0o777).toBe(0o700)
  writeFileSync(inside('data/kept'), 'data')
  writeFileSync(inside('configs/node.yaml'), 'settings')

  expect(run('install.sh', '--root', root, standIn('two'))).toEqual({ status: 0, stderr: '' })
  expect(readFileSync(inside('bin/rqlited'), 'utf8')).toContain('two')
  expect(readlinkSync(join(root, 'usr/local/bin/debros'))).toBe('/opt/debros/bin/debros')
  expect(run('uninstall.sh', '--root', root)).toEqual({ status: 0, stderr: '' })
  expect(readdirSync(inside('bin'))).toEqual([])
  expect(readdirSync(join(root, 'etc/systemd/system'))).toEqual([])
  expect(readFileSync(inside('data/kept'), 'utf8')).toBe('data')
  expect(readFileSync(inside('configs/node.yaml'), 'utf8')).toBe('settings')
  expect(run('uninstall.sh', '--root', root)).toEqual({ status: 0, stderr: '' })
})

test('install - without a working executable, nothing changes', () => {
  const root = temporaryDirectory()
  const broken = join(temporaryDirectory(), 'debros')
  for (const make of [() => {}, () => writeFileSync(broken, 'damaged', { mode: 0o755 })]) {
    make()
    const { status, stderr } = run('install.sh', '--root', root, broken)
    expect(status).toBe(1)
    expect(stderr).toMatch(/(is missing|does not run on this machine).*; nothing was changed\n$/)
  }
  expect(readdirSync(root)).toEqual([])
})

test('install - the settings are valid', async () => {
  const lines: string[] = []
  const io = { out: (text: string) => lines.push(text), error: (text: string) => lines.push(text) }
  const file = join(ROOT, 'packaging/configs/node.yaml')
  expect(await runDebros(['config', 'validate', file], { ...io, env: {}, colors: false })).toBe(0)
  expect(lines.filter((line) => !line.includes('this user cannot write'))).toEqual([`${file}: valid`])
})

test('install - systemd understands the services', () => {
  need(existsSync('/usr/bin/systemd-analyze'), 'the package systemd')
  const root = temporaryDirectory()
  run('install.sh', '--root', root, standIn('one'))
  // If the program is not installed, they are only valid with the paths of this test.
  const directory = join(root, 'units')
  mkdirSync(directory)
  const files = UNITS.map((name) => {
    const text = readFileSync(join(root, 'etc/systemd/system', name), 'utf8')
    writeFileSync(join(directory, name), text.replaceAll('/opt/debros', join(root, 'opt/debros')))
    return join(directory, name)
  })
  const { status, stderr } = spawnSync('systemd-analyze', ['verify', '--man=no', ...files], {
    encoding: 'utf8',
  })
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
})
