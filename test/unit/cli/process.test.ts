import { spawnSync } from 'node:child_process'
import {
  closeSync,
  cpSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import { need } from '../../needs.ts'
import { temporaryDirectory } from './temporary-directory.ts'

const root = fileURLToPath(new URL('../../../', import.meta.url))
const main = join(root, 'src/cli/main.ts')

function debros(...args: string[]) {
  const { status, stdout, stderr } = spawnSync(process.execPath, [main, ...args], { encoding: 'utf8' })
  return { status, stdout, stderr }
}

describe('process', () => {
  test('exit codes and streams - results to one, complaints to the other', () => {
    expect(debros('version', '--json')).toMatchObject({
      status: 0,
      stdout: expect.stringMatching(/^\{\n/),
      stderr: '',
    })
    expect(debros('vrsion')).toMatchObject({
      status: 2,
      stdout: '',
      stderr: expect.stringContaining('Did you mean version?'),
    })
    expect(debros('config', 'validate', '/nowhere')).toMatchObject({
      status: 2,
      stdout: '',
      stderr: expect.stringMatching(/^debros: .*\n$/),
    })
  })
})

test.runIf(existsSync('/dev/full'))('a full disk - is named, without a stack', () => {
  const full = openSync('/dev/full', 'w')
  const { status, stderr } = spawnSync(process.execPath, [main, 'version'], {
    ...{ encoding: 'utf8', stdio: ['ignore', full, 'pipe'] },
  })
  closeSync(full)
  expect([status, stderr]).toEqual([
    1,
    expect.stringMatching(/^debros: cannot write the output: ENOSPC: .*\n$/),
  ])
})

test('a user whom the system does not know - needs no home directory', () => {
  need(process.getuid?.() === 0, 'root')
  // As in containers that run with any user id.
  const unknown = {
    ...{ uid: 54_321, gid: 54_321, env: { PATH: process.env.PATH } },
    ...{ cwd: tmpdir(), encoding: 'utf8' },
  } as const
  const run = (...args: string[]) => spawnSync(process.execPath, [main, ...args], unknown)
  expect(run('config', 'print')).toMatchObject({ status: 0, stdout: expect.stringContaining('data_dir') })
  expect(run('config', 'print', '--data', '~/debros')).toMatchObject({
    stderr: expect.stringContaining('HOME, which is not set'),
  })
})

describe('bin/debros', () => {
  /** Creates an installation with a program that prints how it was called. */
  function install(): string {
    const dir = temporaryDirectory()
    mkdirSync(join(dir, 'bin'))
    cpSync(join(root, 'bin/debros'), join(dir, 'bin/debros'))
    return dir
  }

  function run(command: string, ...args: string[]) {
    const { status, stdout, stderr } = spawnSync(command, args, { encoding: 'utf8' })
    return { status, stdout, stderr }
  }

  test('passes everything on, even when called through a link', () => {
    const dir = install()
    mkdirSync(join(dir, 'dist/cli'), { recursive: true })
    writeFileSync(
      join(dir, 'dist/cli/main.js'),
      'console.log(JSON.stringify([process.argv.slice(2), process.env.DEBROS_COMMAND])); process.exit(7)',
    )
    const link = join(dir, 'link')
    symlinkSync(join(dir, 'bin/debros'), link)
    for (const command of [join(dir, 'bin/debros'), link]) {
      const { status, stdout } = run(command, 'node', '--id', 'two words', '')
      expect(status).toBe(7)
      expect(JSON.parse(stdout)).toEqual([['node', '--id', 'two words', ''], command])
    }
  })

  test('rqlited is debros rqlited', () => {
    const dir = install()
    cpSync(join(root, 'bin/rqlited'), join(dir, 'bin/rqlited'))
    mkdirSync(join(dir, 'dist/cli'), { recursive: true })
    writeFileSync(join(dir, 'dist/cli/main.js'), 'console.log(JSON.stringify(process.argv.slice(2)))')
    const link = join(dir, 'link')
    symlinkSync(join(dir, 'bin/rqlited'), link)
    expect(JSON.parse(run(link, '-node-id', 'two words', 'data').stdout)).toEqual([
      'rqlited',
      '-node-id',
      'two words',
      'data',
    ])
  })

  test.each(['rqlite', 'rqlited'])('%s - is a name of it', (name) => {
    const dir = install()
    cpSync(join(root, 'bin', name), join(dir, 'bin', name))
    mkdirSync(join(dir, 'dist/cli'), { recursive: true })
    writeFileSync(join(dir, 'dist/cli/main.js'), 'console.log(JSON.stringify(process.argv.slice(2)))')
    const link = join(dir, 'link')
    symlinkSync(join(dir, 'bin', name), link)
    expect(run(link, '-p', 'two words', '')).toEqual({
      status: 0,
      stdout: `["${name}","-p","two words",""]\n`,
      stderr: '',
    })
  })

  test('lets the system reclaim freed memory, unless told otherwise', () => {
    const dir = install()
    mkdirSync(join(dir, 'dist/cli'), { recursive: true })
    writeFileSync(join(dir, 'dist/cli/main.js'), 'console.log(process.env.MALLOC_MMAP_THRESHOLD_)')
    const command = join(dir, 'bin/debros')
    expect(run(command).stdout).toBe('262144\n')
    expect(run('env', 'MALLOC_MMAP_THRESHOLD_=1000000', command).stdout).toBe('1000000\n')
  })

  test('limits the memory of servers, more on small machines, and not of other commands', () => {
    const dir = install()
    mkdirSync(join(dir, 'dist/cli'), { recursive: true })
    const settings = '[process.execArgv, process.env.MALLOC_ARENA_MAX ?? []].flat().join()'
    writeFileSync(join(dir, 'dist/cli/main.js'), `console.log(${settings})`)
    const on = (cores, command) => {
      writeFileSync(join(dir, 'nproc'), `#!/bin/sh\necho ${cores}`, { mode: 0o755 })
      return run('env', `PATH=${dir}:${process.env.PATH}`, join(dir, 'bin/debros'), command).stdout
    }
    expect(on(4, 'node')).toBe('--max-semi-space-size=16\n')
    expect(on(2, 'status')).toBe('\n')
    expect(on(2, 'node')).toBe('--v8-pool-size=1,--max-semi-space-size=16,1\n')
  })

  test('prefers the Node beside it, if there is one', () => {
    const dir = install()
    mkdirSync(join(dir, 'dist/cli'), { recursive: true })
    writeFileSync(join(dir, 'dist/cli/main.js'), '')
    mkdirSync(join(dir, 'node_modules/.bin'), { recursive: true })
    writeFileSync(join(dir, 'node_modules/.bin/node'), '#!/bin/sh\necho "the pinned one: $*"\n', {
      mode: 0o755,
    })
    expect(run(join(dir, 'bin/debros'), 'x').stdout).toBe(`the pinned one: ${dir}/dist/cli/main.js x\n`)
  })

  test('bin/commands - has the programs without hiding Node', () => {
    const commands = join(root, 'bin/commands')
    expect(readdirSync(commands)).toEqual(['anchat', 'debros', 'rqlite', 'rqlited'])
    for (const name of readdirSync(commands))
      expect(realpathSync(join(commands, name))).toBe(join(root, 'bin', name))
  })

  test('bin/node - tells a JavaScript program that it needs another one', () => {
    const dir = install()
    cpSync(join(root, 'bin/node'), join(dir, 'bin/node'))
    const npm = join(dir, 'npm')
    writeFileSync(npm, '#!/usr/bin/env node\n', { mode: 0o755 })
    expect(run('env', `PATH=${join(dir, 'bin')}:${process.env.PATH}`, npm, '--version')).toEqual({
      status: 1,
      stdout: '',
      stderr: `node: ${npm} needs Node, which ${dir}/bin hides: put ${dir}/bin/commands into PATH instead\n`,
    })
  })

  test('says what is missing before it is built', () => {
    const dir = install()
    expect(run(join(dir, 'bin/debros'))).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('make build'),
    })
  })

  test('is the executable that package.json installs', () => {
    expect(JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).bin).toEqual({
      debros: 'dist/cli/main.js',
      rqlite: 'dist/cli/shell/main.js',
      rqlited: 'dist/cli/rqlited/main.js',
    })
    for (const file of [main, join(root, 'src/cli/rqlited/main.ts'), join(root, 'src/cli/shell/main.ts')]) {
      expect(readFileSync(file, 'utf8')).toMatch(/^#!\/usr\/bin\/env node\n/)
    }
  })
})
