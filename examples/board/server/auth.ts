import { drizzleAdapter } from 'better-auth/adapters/drizzle'
import { createAuthMiddleware } from 'better-auth/api'
import { betterAuth } from 'better-auth/minimal'
import { emailOTP, jwt } from 'better-auth/plugins'
import type { AppEnv } from 'debros/client'
import { drizzle } from 'debros/drizzle'
import { namespace } from '../debros.json'
import { deleteAccount } from './account.ts'
import * as schema from './auth-schema.ts'
import { sendCode } from './mail.ts'

/** Signing up is a first password reset, so only the owner of an address ever chooses its password. */
const signUp = createAuthMiddleware(async ({ path, body, context: { internalAdapter: users } }) => {
  const email = String(body?.email).toLowerCase()
  if (path !== '/email-otp/request-password-reset' || !/^[\w.+'-]{1,64}@[\w.-]{1,189}$/.test(email)) return
  if (!(await users.findUserByEmail(email)))
    await users.createUser({ email, name: '', emailVerified: false }, { method: 'email-otp' })
})

export const createAuth = ({ client, url }: AppEnv) =>
  betterAuth({
    baseURL: url,
    database: drizzleAdapter(drizzle(client.database(), { schema }), { provider: 'sqlite', schema }),
    emailAndPassword: { enabled: true, disableSignUp: true, revokeSessionsOnPasswordReset: true },
    user: { deleteUser: { enabled: true, beforeDelete: (user) => deleteAccount(client.database(), user) } },
    hooks: { before: signUp },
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
        jwt: { definePayload: ({ user }) => ({ email: user.email, email_verified: user.emailVerified }) },
      }),
    ],
  })
