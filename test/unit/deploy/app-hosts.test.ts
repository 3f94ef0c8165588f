import { expect, test } from 'vitest'
import { AppHosts } from '../../../src/deploy/app-hosts.ts'
import { readConfig } from '../../../src/node/config/index.ts'

const sitesOf = (DEBROS_APPS: string, env = {}) =>
  readConfig({ env: { DEBROS_APPS, ...env } }).config.apps.sites

test('app hosts - a repeated namespace adds a name, and the first stays its URL', () => {
  expect(sitesOf('a=a.test,b=b.test,a=Bücher.test')).toEqual([
    { namespace: 'a', url: 'https://a.test', aliases: ['https://xn--bcher-kva.test'] },
    { namespace: 'b', url: 'https://b.test' },
  ])
})

test.each([
  ['a=a.test,a=A.test', 'a.test is listed twice'],
  ['a=a.test,a=b.test,b=b.test', 'b.test is listed twice'],
  ['a=a.test,a=console.b.test,b=b.test', "the console's host name"],
  ['a=a.test,a=localhost', 'cannot have automatic HTTPS'],
  [Array.from({ length: 21 }, (_, i) => `a=n${i}.test`).join(), 'allows 20 host names'],
])('app hosts - rejects list %#', (apps, message) => {
  expect(() => sitesOf(apps)).toThrow(message)
})

test.each([
  ['a.test', { namespace: 'a', redirectTo: undefined, isConsole: false }],
  ['WWW.a.test.:443', { name: 'www.a.test', redirectTo: 'https://a.test' }],
  ['www.b.test:1', { origin: 'http://www.b.test:8080', redirectTo: undefined }],
  ['b.test', { redirectTo: 'http://www.b.test:8080' }],
  ['console.a.test', { namespace: 'a', isConsole: true }],
  ['www.c.test', { namespace: 'a', redirectTo: undefined }],
  ['console.c.test', { namespace: 'd', isConsole: false }],
])('app hosts - finds %s', (name, host) => {
  const apps =
    'd=console.c.test,c=c.test,a=a.test,a=www.a.test,a=http://www.b.test:8080,a=b.test,a=www.c.test'
  expect(new AppHosts(sitesOf(apps, { GATEWAY_ADDR: ':8080' })).find(name)).toMatchObject(host)
})
