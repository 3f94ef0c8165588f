import { expect, test } from 'vitest'
import { seal, unseal } from '../../../src/base/system/index.ts'
import { AppLog, maskerOf } from '../../../src/deploy/app-log.ts'
import { MANIFEST, parseAs } from '../../../src/deploy/format/index.ts'
import { dueTick } from '../../../src/deploy/schedules.ts'
import { resolveConfig } from '../../../src/node/config/resolve.ts'

const at = (time) => time && Date.parse(`2027-${time}Z`)

test.each([
  ['* * * * *', 'UTC', '01-01T00:00', '01-01T00:00:59', undefined],
  ['* * * * *', 'UTC', '01-01T00:00', '01-01T00:01', '01-01T00:01'],
  ['* * * * *', 'UTC', '01-01T00:00', '09-01T12:34:56', '09-01T12:34'],
  ['0 8 * * *', 'Europe/Berlin', '03-27T07:00', '03-28T06:00', '03-28T06:00'],
  ['30 2 * * *', 'Europe/Berlin', '10-31T00:30', '10-31T01:45', undefined],
])('schedules - %s in %s, done through %s, at %s', (cron, timezone, through, now, due) => {
  expect(dueTick({ cron, timezone }, at(through), at(now))).toBe(at(due))
})

test.each([
  [{ routes: ['/v1/client'] }, 'belongs to the gateway'],
  [{ routes: ['/api/*'] }, 'without wildcards'],
  [{ schedules: ['0 0 30 2 *'] }, 'never recurs'],
  [{ schedules: [{ cron: '* * * * *', timezone: 'Nowhere' }] }, 'Nowhere'],
  [{ schedules: ['* * * * *'] }, 'need a "server"'],
])('manifest - rejects %j', (settings, why) => {
  expect(() => parseAs(MANIFEST, 'it', { files: {}, ...settings })).toThrow(why)
})

test('records - open only with the same secret, app and name', () => {
  const sealed = seal('s', 'a', 'n', 1)
  const opened = ['san', 'xan', 'sxn', 'sax'].map(([secret, app, name]) => unseal(secret, app, name, sealed))
  expect(opened).toEqual([1, undefined, undefined, undefined])
})

test('log - keeps the newest lines, and masks the parts of secrets', () => {
  const log = new AppLog('node')
  for (let i = 0; i < 5_000; i++) log.add(`${i}`)
  const { lines, cursor } = log.after(0)
  expect([lines[0].text, lines.length, log.after(cursor).lines]).toEqual(['3000', 2_000, []])
  expect(maskerOf(['pa"ss\\word'])(JSON.stringify('pa"ss\\word'))).toBe('"[secret]"')
  expect(maskerOf(['hunter two!'])('p=hunter+two%21')).toBe('p=[secret]')
  expect(maskerOf(['smtp://me:letmein@host', '2:second,1:oldest'])('letmein oldest')).toBe(
    '[secret] [secret]',
  )
})

test.each([
  ['smtp://u:made%2Bup@host', 'made+up'],
  ['smtp://u:100%zz%2Bx@host', '100%zz+x'],
  ['https://u:made%2Bup@host', btoa('u:made+up')],
  ['https://a-made-up-token@host/1', 'a-made-up-token'],
  ['mongodb://u:hunter22@a:27017,b:27017/db', 'hunter22'],
  ['Server=x;Password=hunter22', 'hunter22'],
  ['https://host/?sig=abc+def/ghi', 'abc+def/ghi'],
  ['libsql://host?authToken=made%2Fup', 'made/up'],
  ['{"accounts": [{"key": "first line\\nsecond line"}]}', 'second line'],
  ['{"pin": 12345678}', '12345678'],
  ['{"url": "smtp://u:made%2Bup@host"}', 'made+up'],
])('logs - mask what an app parses out of %s', (secret, part) => {
  expect(maskerOf([secret])(`using ${part} at host`)).toBe('using [secret] at host')
})

test('config - an app implies HTTPS and closes the cluster to wallets, unless asked', () => {
  const configOf = (env) => resolveConfig({ env: { DEBROS_APPS: 'shop=example.org', ...env } }).config
  expect(configOf({})).toMatchObject({
    gateway: { listen: { port: 443 } },
    node: { requireWalletGrant: true },
  })
  expect(configOf({ GATEWAY_ADDR: ':8080', DEBROS_REQUIRE_WALLET_GRANT: 'false' })).toMatchObject({
    apps: { acmeDirectory: undefined, redirectsHttp: false },
    node: { requireWalletGrant: false },
  })
  for (const DEBROS_APPS of ['shop', 'shop=localhost', 'a=example.org,b=example.org'])
    expect(() => configOf({ DEBROS_APPS })).toThrow('invalid config')
})
