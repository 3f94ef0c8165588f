import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Command } from 'commander'
import { describe, expect, test } from 'vitest'
import type { Environment } from '../../../../src/base/system/index.ts'
import { nodesOf } from '../../../../src/cli/http/connection.ts'
import {
  addShellOptions,
  createEndpoint,
  resolveShellOptions,
  type ShellName,
  type ShellOptions,
} from '../../../../src/cli/shell/options.ts'
import { debros } from '../fake-io.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

function options(args: readonly string[], env: Environment = {}, name: ShellName = 'rqlite'): ShellOptions {
  const command = addShellOptions(new Command(name), name)
    .exitOverride()
    .configureOutput({ writeErr: () => {} })
  command.parse(args, { from: 'user' })
  return resolveShellOptions(command, env)
}

describe('flags', () => {
  test('none - a node on this machine', () => {
    const defaults = { host: '127.0.0.1', port: 4001, scheme: 'http', prefix: '/', httpTimeout: 30_000 }
    expect(options([])).toEqual(defaults)
    expect(options([], {}, 'debros shell')).toEqual({ ...defaults, port: 5001 })
  })

  test('short and long, as rqlite has them', () => {
    const all = {
      host: '::1',
      port: 4003,
      scheme: 'https',
      prefix: '/api/v1/',
      user: 'bob:se:cret',
      alternatives: ['b:4001', '[::1]:4002'],
      insecure: true,
      caCert: 'ca.pem',
      clientCert: 'c.pem',
      clientKey: 'k.pem',
      httpTimeout: 1_500,
    }
    const alternatives = 'b:4001, [::1]:4002,'
    expect(
      options([
        ...[
          '-H',
          '[::1]',
          '-p',
          '4003',
          '-s',
          'https',
          '-P',
          'api/v1',
          '-u',
          'bob:se:cret',
          '-a',
          alternatives,
        ],
        ...['-i', '-c', 'ca.pem', '-d', 'c.pem', '-k', 'k.pem', '-t', '1.5s'],
      ]),
    ).toEqual(all)
    expect(
      options([
        ...['--host=::1', '--port=4003', '--scheme=https', '--prefix=/api/v1/', '--user=bob:se:cret'],
        ...[`--alternatives=${alternatives}`, '--insecure', '--ca-cert=ca.pem', '--client-cert=c.pem'],
        ...['--client-key=k.pem', '--http-timeout=1500ms'],
      ]),
    ).toEqual(all)
    expect(options(['-p=4003', '-H=b'])).toMatchObject({ host: 'b', port: 4003 })
  })

  test.each([
    [['-p', '0'], 'Use a whole number from 1 to 65535.'],
    [['-H', 'a/b'], 'Use a name or an address.'],
    [['-s', 'ftp'], 'Allowed choices are http, https.'],
    [['-u', 'bob'], 'Use name:password.'],
    [['-a', 'b:4001,c'], '"c" is not host:port.'],
    [['-t', 'soon'], 'Use a duration such as 500ms or 10s.'],
    [['extra'], 'too many arguments'],
  ])('%j - is a usage error', async (args, message) => {
    for (const command of /^-[pHs]$/.test(args[0]) ? ['rqlite'] : ['rqlite', 'shell']) {
      const { code, out, error } = await debros([command, ...args])
      expect([code, out]).toEqual([2, ''])
      expect(error).toContain(message)
    }
  })

  test.each(['-H', '-p', '-s', '-P', '--http-timeout'])('%s - is only for rqlite', async (flag) => {
    const { code, error } = await debros(['shell', flag, '1'])
    expect([code, error]).toEqual([2, expect.stringContaining(`unknown option '${flag}'`)])
  })
})

describe('environment', () => {
  test.each<[string, Partial<ShellOptions>]>([
    ['https://db.example:4444', { scheme: 'https', host: 'db.example', port: 4444 }],
    ['//db.example', { scheme: 'http', host: 'db.example', port: 4001 }],
    ['http://[::1]:4444/', { scheme: 'http', host: '::1', port: 4444 }],
    ['10.0.0.1:4444', { host: '10.0.0.1', port: 4444 }],
    ['db', { host: 'db', port: 4001 }],
    ['', { host: '127.0.0.1', port: 4001 }],
  ])('RQLITE_HOST=%s', (RQLITE_HOST, expected) => {
    expect(options([], { RQLITE_HOST })).toMatchObject(expected)
  })

  test.each([
    ['-H', 'x'],
    ['-p', '1'],
    ['-s', 'https'],
  ])('RQLITE_HOST - gives way to %s', (...args) => {
    expect(options(args, { RQLITE_HOST: 'http://db.example:4444' })).not.toMatchObject({ host: 'db.example' })
  })

  test('RQLITE_HOST - an invalid value is reported', () => {
    expect(() => options([], { RQLITE_HOST: 'ftp://x' })).toThrow(
      'RQLITE_HOST must be [http[s]:]//host[:port]',
    )
  })

  test('DEBROS_USER - unless a flag names the user', () => {
    expect(options([], { DEBROS_USER: 'a:b' }).user).toBe('a:b')
    expect(options(['-u', 'c:d'], { DEBROS_USER: 'a:b' }).user).toBe('c:d')
    expect(() => options([], { DEBROS_USER: 'a' })).toThrow('a user is given as name:password')
    const file = join(temporaryDirectory(), 'user')
    writeFileSync(file, 'e:f\n')
    expect(options(['--user-file', file], { DEBROS_USER: 'a:b' }).user).toBe('e:f')
  })
})

describe('--api', () => {
  test.each([
    ['10.0.0.2:5001', { scheme: 'http', hosts: ['10.0.0.2:5001'], prefix: '/' }],
    ['https://[::1]:4444/db/', { scheme: 'https', hosts: ['[::1]:4444'], prefix: '/db/' }],
    ['https://db.example', { scheme: 'https', hosts: ['db.example:443'], prefix: '/' }],
  ])('%s - is enough by itself', (api, expected) => {
    for (const name of ['debros shell', 'rqlite'] as const) {
      const resolved = options(['--api', api], { RQLITE_HOST: 'other' }, name)
      expect(nodesOf(resolved.api)).toEqual(expected)
      expect(createEndpoint(resolved)).toMatchObject({ scheme: expected.scheme, host: expected.hosts[0] })
    }
  })

  test('with another flag that names the node - is a usage error', async () => {
    const { code, error } = await debros(['rqlite', '--api', 'a:1', '-p', '2'])
    expect([code, error]).toEqual([2, expect.stringContaining('--api and --port cannot be used together')])
  })
})

test('a time limit - by either name', () => {
  for (const name of ['debros shell', 'rqlite'] as const)
    for (const flag of ['-t', '--timeout', ...(name === 'rqlite' ? ['--http-timeout'] : [])])
      expect(options([flag, '5s'], {}, name).httpTimeout).toBe(5_000)
})

test('help and version - use the name under which the program was called', async () => {
  const [own, rqlites] = [await debros(['shell', '--help']), await debros(['rqlite', '--help'])]
  expect([own.code, rqlites.code]).toEqual([0, 0])
  expect(own.out).toContain('$ debros shell')
  expect(own.out).toContain('RQLITE_HISTFILESIZE')
  const flags = (text: string): string[] =>
    [...text.matchAll(/^ {2}(?:-(\w), )?--(\S+)/gm)].map(([, a, b]) => a ?? b ?? '')
  const common = ['a', 'u', 'user-file', 'c', 'd', 'k', 'i', 'b', 'h']
  expect(flags(own.out)).toEqual(['api', 'namespace', 't', ...common])
  expect(flags(rqlites.out)).toEqual(['v', 'H', 'p', 's', 'P', 't', ...common])
  expect(rqlites.out).toMatch(/\(default:\s+4001\)/)
  expect((await debros(['rqlite', '-v'])).out).toMatch(/^Version \d+\.\d+\.\d+, commit \S+, built on \S+$/)
})
