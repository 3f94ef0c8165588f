import { drizzleAdapter } from 'better-auth/adapters/drizzle'
import { APIError, createAuthMiddleware, getSessionFromCtx } from 'better-auth/api'
import { betterAuth } from 'better-auth/minimal'
import { emailOTP, jwt } from 'better-auth/plugins'
import type { AppEnv } from 'debros/client'
import { drizzle } from 'debros/drizzle'
import { namespace } from '../debros.json'
import { deleteAccount } from './account.ts'
import * as schema from './auth-schema.ts'
import { sendCode } from './mail.ts'

const before = createAuthMiddleware(async (call) => {
  const { path, body } = call
  const users = call.context.internalAdapter
  // Signing up is a first password reset, so only the owner of an address ever chooses its password.
  if (path === '/email-otp/request-password-reset') {
    const email = String(body?.email).toLowerCase()
    if (/^[\w.+'-]{1,64}@[\w.-]{1,189}$/.test(email) && !(await users.findUserByEmail(email)))
      await users.createUser({ email, name: '', emailVerified: false }, { method: 'email-otp' })
  }
  // Better Auth would report success even if the session stays, and with it the access of its tokens.
  if (path === '/sign-out') {
    const { adapter, authCookies, secret } = call.context
    const value = await call.getSignedCookie(authCookies.sessionToken.name, secret)
    if (value) await adapter.deleteMany({ model: 'session', where: [{ field: 'token', value }] })
  }
  // Within a day of signing in, Better Auth would delete any account without its password.
  if (path === '/delete-user' && !body?.password) {
    const session = await getSessionFromCtx(call)
    if (!session) throw new APIError('UNAUTHORIZED', { code: 'UNAUTHORIZED' })
    if (await users.findCredentialAccount(session.user.id))
      throw new APIError('BAD_REQUEST', { code: 'PASSWORD_REQUIRED' })
  }
})

/** Lets the page ask before a sign-up replaces a password. Only a correct code reveals that there is an account. */
const after = createAuthMiddleware(async ({ path, body, context, json }) => {
  if (path !== '/email-otp/check-verification-otp' || !Object(context.returned).success) return
  const found = await context.internalAdapter.findUserByEmail(body.email)
  return json({ success: true, hasAccount: found?.user.emailVerified })
})

export const createAuth = ({ client, url }: AppEnv) =>
  betterAuth({
    baseURL: url,
    database: drizzleAdapter(drizzle(client.database(), { schema }), { provider: 'sqlite', schema }),
    emailAndPassword: { enabled: true, disableSignUp: true, revokeSessionsOnPasswordReset: true },
    user: { deleteUser: { enabled: true, beforeDelete: (user) => deleteAccount(client.database(), user) } },
    hooks: { before, after },
    advanced: { cookiePrefix: namespace }, // all ports of localhost share their cookies
    rateLimit: {
      enabled: true,
      storage: 'database',
      customRules: { '/get-session': false, '/token': false, '/jwks': false },
    },
    plugins: [
      emailOTP({
        sendVerificationOTP: sendCode,
        storeOTP: 'encrypted',
        otpLength: 10, // guesses are limited per IP address, not per account
        rateLimit: { window: 60, max: 10 },
      }),
      jwt({
        jwt: {
          definePayload: ({ user, session }) => ({
            email: user.email,
            email_verified: user.emailVerified,
            sid: session.id, // the rules check that this session still exists
          }),
        },
      }),
    ],
  })
