import { StrictMode } from 'react'
import { createRoot } from 'react-dom/client'
import { user } from '../session.ts'
import { App } from './app.tsx'
import { Errors } from './parts.tsx'
import { SignIn } from './sign-in.tsx'
import './style.css'

createRoot(document.getElementById('root')!).render(
  <StrictMode>
    {user ? <App user={user} /> : <SignIn />}
    <Errors />
  </StrictMode>,
)
