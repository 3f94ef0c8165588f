import { StrictMode } from 'react'
import { createRoot } from 'react-dom/client'
import { user } from '../session.ts'
import { App } from './app.tsx'
import { Questions } from './question.tsx'
import { SignIn } from './sign-in.tsx'
import './style.css'

// A double click's second click would press whatever the first has put under the pointer, such as a confirmation.
addEventListener('click', ignoreRepeated, { capture: true })
function ignoreRepeated(event: MouseEvent): void {
  if (event.detail < 2) return
  event.preventDefault()
  event.stopPropagation()
}

createRoot(document.getElementById('root')!).render(
  <StrictMode>
    {user ? <App user={user} /> : <SignIn />}
    <Questions />
  </StrictMode>,
)
