import { type ComponentProps, type ReactNode, useState } from 'react'
import { confirmed } from '../errors.ts'
import { auth, setUser, type User, userOf } from '../session.ts'
import { Form, textOf } from './form.tsx'
import { Logo } from './parts.tsx'
import { ask } from './question.tsx'

const MODES = ['Sign in', 'Create account', 'Reset password', 'Use a code'] as const
const NO_RESPONSE = 'The server did not respond. Try again.'

type Step = { mode: (typeof MODES)[number]; isSent?: boolean }
type Props = { onlyEmail?: string; onSignIn?: (user: User) => unknown; children?: ReactNode }

export function SignIn({ onlyEmail, onSignIn = setUser, children }: Props) {
  const [{ mode, isSent }, setStep] = useState<Step>({ mode: 'Sign in' })
  const [email, setEmail] = useState(onlyEmail ?? '')
  const [isCodeOnly, needsCode] = [mode === 'Use a code', mode !== 'Sign in' && !isSent]

  async function sendCode() {
    const request = isCodeOnly
      ? auth.emailOtp.sendVerificationOtp({ email, type: 'sign-in' })
      : auth.emailOtp.requestPasswordReset({ email })
    await confirmed(request, 'The code could not be sent, or the server did not confirm it. Try again later.')
    setStep({ mode, isSent: true })
  }
  async function signIn(password: string, unconfirmed = NO_RESPONSE) {
    const { user } = await confirmed(auth.signIn.email({ email, password }), unconfirmed)
    await onSignIn(userOf(user))
  }
  async function setPassword(otp: string, password: string) {
    const unconfirmed = 'The server did not confirm. Try to sign in with the new password.'
    await confirmed(auth.emailOtp.resetPassword({ email, otp, password }), unconfirmed)
    await signIn(password, unconfirmed)
  }
  async function submit(fields: FormData) {
    const [otp, password] = [textOf(fields, 'code'), String(fields.get('password'))]
    if (mode === 'Sign in') return await signIn(password)
    if (isCodeOnly) {
      const { user } = await confirmed(auth.signIn.emailOtp({ email, otp }), NO_RESPONSE)
      return await onSignIn(userOf(user))
    }
    const isTaken = mode === 'Create account' && (await hasAccount(email, otp))
    if (!isTaken) return await setPassword(otp, password)
    ask({
      title: 'You already have an account',
      body: <p>The new password would replace any earlier one, and sign out your other devices.</p>,
      action: 'Replace password',
      onConfirm: () => setPassword(otp, password),
    })
  }

  return (
    <main className="welcome">
      <div className="panel">
        <Logo />
        <h1>{isSent ? 'Check your inbox' : needsCode ? mode : 'Plan together, even offline'}</h1>
        {children}
        {isSent && import.meta.env.DEV && <p>Without a mail server, the code is in your terminal.</p>}
        <Form key={`${mode} ${isSent}`} className="fields" onSave={needsCode ? sendCode : submit}>
          <Field
            label="Email"
            type="email"
            autoComplete="username"
            value={email}
            onChange={({ target }) => setEmail(target.value)}
            readOnly={isSent || !!onlyEmail}
          />
          {isSent && (
            <Field label="Code" name="code" inputMode="numeric" autoComplete="one-time-code" autoFocus />
          )}
          {!needsCode && !isCodeOnly && (
            <Field
              label={isSent ? 'New password' : 'Password'}
              name="password"
              type="password"
              autoComplete={isSent ? 'new-password' : 'current-password'}
              minLength={8}
            />
          )}
          <button type="submit" className="primary">
            {needsCode ? 'Send code' : 'Continue'}
          </button>
        </Form>
        <div className="links">
          {MODES.filter((other) => other !== mode || isSent).map((other) => (
            <button type="button" key={other} onClick={() => setStep({ mode: other })}>
              {other === mode ? 'Get a new code' : other}
            </button>
          ))}
        </div>
      </div>
    </main>
  )
}

/** The server tells this only to somebody who has the address's code; see server/auth.ts. */
async function hasAccount(email: string, otp: string): Promise<boolean> {
  const request = auth.emailOtp.checkVerificationOtp({ email, otp, type: 'forget-password' })
  const result = await confirmed(request, NO_RESPONSE)
  return 'hasAccount' in result && result.hasAccount === true
}

const Field = ({ label, ...props }: ComponentProps<'input'> & { label: string }) => (
  <label>
    {label} <input required {...props} />
  </label>
)
