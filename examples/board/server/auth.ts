import { betterAuth } from 'better-auth'
import { drizzleAdapter } from 'better-auth/adapters/drizzle'
import { emailOTP, jwt } from 'better-auth/plugins'
import { newClient } from 'debros/client'
import { drizzle } from 'debros/drizzle'
import * as schema from './auth-schema.ts'
import { sendCode } from './mail.ts'

const client = newClient({ appName: 'board', apiKey: process.env.DEBROS_API_KEY })
const db = drizzle(client.database(), { schema })

export const auth = betterAuth({
  baseURL: process.env.APP_URL,
  database: drizzleAdapter(db, { provider: 'sqlite', schema }),
  rateLimit: { enabled: true },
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
