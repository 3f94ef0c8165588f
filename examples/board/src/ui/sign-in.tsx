import { useState } from 'react'
import { auth, setUser } from '../session.ts'
import { Form, Logo } from './parts.tsx'

export function SignIn() {
  const [email, setEmail] = useState('')
  async function sendCode(fields: FormData) {
    const email = String(fields.get('email'))
    const { error } = await auth.emailOtp.sendVerificationOtp({ email, type: 'sign-in' })
    if (error) throw new Error(error.message ?? 'The code could not be sent. Try again later.')
    setEmail(email)
  }
  async function signIn(fields: FormData) {
    const { data, error } = await auth.signIn.emailOtp({ email, otp: String(fields.get('code')).trim() })
    if (error) throw error
    setUser(data.user)
  }
  return (
    <main className="welcome">
      {email === '' ? (
        <Form key="email" className="panel" onSave={sendCode}>
          <Logo />
          <h1>Plan together, even offline</h1>
          <p>Sign in or create an account with a code. No password needed.</p>
          <label>
            Email{' '}
            <input name="email" type="email" autoComplete="email" placeholder="you@example.org" required />
          </label>
          <button type="submit" className="primary">
            Send code
          </button>
        </Form>
      ) : (
        <Form key="code" className="panel" onSave={signIn}>
          <Logo />
          <h1>Check your inbox</h1>
          <p>
            Enter the code for <b>{email}</b>.
            {location.hostname === 'localhost' && ' Without a mail server, it is in data/mail.txt.'}
          </p>
          <label>
            Code{' '}
            <input
              name="code"
              inputMode="numeric"
              autoComplete="one-time-code"
              ref={(input) => input?.focus()}
              required
            />
          </label>
          <button type="submit" className="primary">
            Sign in
          </button>
          <button type="button" onClick={() => setEmail('')}>
            Back
          </button>
        </Form>
      )}
    </main>
  )
}
