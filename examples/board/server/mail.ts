import type { EmailOTPOptions } from 'better-auth/plugins'
import { createTransport } from 'nodemailer'

const { SMTP_URL, MAIL_FROM: from } = process.env

/** Without a mail server, mail goes to the app's log, which only a deploy key reads. */
export async function sendMail(to: string, subject: string, text: string): Promise<void> {
  if (!SMTP_URL) return console.log(`Mail to ${to}: ${text}`)
  // A server may accept mail without a sender's address, which recipients then drop.
  if (!from?.includes('@'))
    throw new Error('Set the secret MAIL_FROM to an address, such as board@example.org')
  await createTransport(SMTP_URL.trim()).sendMail({ from: from.trim(), to, subject, text })
}

export const sendCode: EmailOTPOptions['sendVerificationOTP'] = ({ email, otp }, context) =>
  sendMail(email, 'Your Board code', `Your code is ${otp}. It expires in five minutes.`).catch((error) => {
    context?.setStatus(502) // Better Auth only logs the error, and would report success
    throw error
  })
