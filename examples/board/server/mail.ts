import { appendFile, mkdir } from 'node:fs/promises'
import type { EmailOTPOptions } from 'better-auth/plugins'
import { createTransport } from 'nodemailer'

const { SMTP_URL, MAIL_FROM: from } = process.env

export const sendCode: EmailOTPOptions['sendVerificationOTP'] = async ({ email, otp }, context) => {
  try {
    if (!SMTP_URL) return await saveCode(email, otp)
    const text = `Your code is ${otp}. It expires in five minutes.`
    await createTransport(SMTP_URL).sendMail({ from, to: email, subject: 'Sign in to Board', text })
  } catch (error) {
    context?.setStatus(502) // Better Auth only logs the error, and would report success
    throw error
  }
}

/** A private file, because codes in a log would let its readers sign in as anyone. */
async function saveCode(email: string, otp: string): Promise<void> {
  await mkdir('data', { recursive: true })
  await appendFile('data/mail.txt', `${email} ${otp}\n`, { mode: 0o600 })
  console.log('SMTP_URL is not set, so the sign-in code is in data/mail.txt')
}
