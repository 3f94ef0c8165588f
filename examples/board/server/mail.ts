import type { EmailOTPOptions } from 'better-auth/plugins'
import { createTransport } from 'nodemailer'

const { SMTP_URL, MAIL_FROM: from } = process.env

/** Without a mail server, mail goes to the app's log, which only a deploy key reads. */
export async function sendMail(to: string, subject: string, text: string): Promise<void> {
  if (SMTP_URL) await createTransport(SMTP_URL).sendMail({ from, to, subject, text })
  else console.log(`Mail to ${to}: ${text}`)
}

export const sendCode: EmailOTPOptions['sendVerificationOTP'] = ({ email, otp }, context) =>
  sendMail(email, 'Your Board code', `Your code is ${otp}. It expires in five minutes.`).catch((error) => {
    context?.setStatus(502) // Better Auth only logs the error, and would report success
    throw error
  })
