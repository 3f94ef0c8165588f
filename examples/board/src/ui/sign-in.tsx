import { type ComponentProps, useState } from 'react'
import { auth, setUser } from '../session.ts'
import { Form, Logo } from './parts.tsx'

const MODES = ['Sign in', 'Create account', 'Reset password', 'Use a code'] as const

export function SignIn() {
  const [{ mode, sentTo }, setStep] = useState<{ mode: (typeof MODES)[number]; sentTo?: string }>({
    mode: 'Sign in',
  })
  const [isCodeOnly, needsCode] = [mode === 'Use a code', mode !== 'Sign in' && !sentTo]
  async function submit(fields: FormData) {
    const email = String(fields.get('email'))
    if (needsCode) {
      const { error } = await (isCodeOnly
        ? auth.emailOtp.sendVerificationOtp({ email, type: 'sign-in' })
        : auth.emailOtp.requestPasswordReset({ email }))
      if (error) throw new Error(error.message ?? 'The code could not be sent. Try again later.')
      return setStep({ mode, sentTo: email })
    }
    const [password, otp] = [String(fields.get('password')), String(fields.get('code')).trim()]
    if (sentTo && !isCodeOnly) {
      const { error } = await auth.emailOtp.resetPassword({ email, otp, password })
      if (error) throw error
    }
    const { data, error } = await (isCodeOnly
      ? auth.signIn.emailOtp({ email, otp })
      : auth.signIn.email({ email, password }))
    if (error) throw error
    setUser(data.user)
  }
  return (
    <main className="welcome">
      <Form key={sentTo} className="panel" onSave={submit}>
        <Logo />
        <h1>{sentTo ? 'Check your inbox' : needsCode ? mode : 'Plan together, even offline'}</h1>
        {sentTo && import.meta.env.DEV && <p>Without a mail server, the code is in your terminal.</p>}
        <Field label="Email" name="email" type="email" defaultValue={sentTo} readOnly={!!sentTo} />
        {sentTo && (
          <Field label="Code" name="code" inputMode="numeric" autoComplete="one-time-code" autoFocus />
        )}
        {!needsCode && !isCodeOnly && (
          <Field
            label={sentTo ? 'New password' : 'Password'}
            name="password"
            type="password"
            autoComplete={sentTo ? 'new-password' : 'current-password'}
            minLength={8}
          />
        )}
        <button type="submit" className="primary">
          {needsCode ? 'Send code' : 'Continue'}
        </button>
        <div className="links">
          {MODES.filter((other) => other !== mode).map((other) => (
            <button type="button" key={other} onClick={() => setStep({ mode: other })}>
              {other}
            </button>
          ))}
        </div>
      </Form>
    </main>
  )
}

const Field = ({ label, ...props }: ComponentProps<'input'> & { label: string }) => (
  <label>
    {label} <input required {...props} />
  </label>
)
