/** The template never reports mail as sent that has no sender. */
import { afterEach, expect, test, vi } from 'vitest'

const sendMail = vi.hoisted(() => vi.fn())
vi.mock('nodemailer', () => ({ createTransport: () => ({ sendMail }) }))
afterEach(() => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
  sendMail.mockClear()
})

function load(name: string, from: string | undefined) {
  vi.resetModules()
  vi.stubEnv('SMTP_URL', 'smtp://127.0.0.1')
  vi.stubEnv('MAIL_FROM', from)
  return import(`../../../examples/board/server/${name}.ts`)
}

test.each([undefined, 'Board'])('template - a code fails with MAIL_FROM=%s', async (from) => {
  const { sendCode } = await load('mail', from)
  const setStatus = vi.fn()
  await expect(sendCode({ email: 'a@example.org', otp: '1' }, { setStatus })).rejects.toThrow('MAIL_FROM')
  expect(setStatus).toHaveBeenCalledWith(502)
  expect(sendMail).not.toHaveBeenCalled()
})

test('template - a tick fails if it could send no digest', async () => {
  vi.spyOn(console, 'error').mockImplementation(() => {})
  const client = {
    database: () => ({ query: async () => ({ rows: [{ email: 'a@example.org', open: 1 }] }) }),
  }
  await expect((await load('digest', undefined)).sendDigests({}, { client })).rejects.toThrow('No digest')
  await (await load('digest', 'b@example.org\n')).sendDigests({}, { client })
  expect(sendMail.mock.calls).toMatchObject([[{ from: 'b@example.org' }]])
})
