import { type LucideIcon, X } from 'lucide-react'
import { type ComponentProps, type CSSProperties, useEffect, useState } from 'react'

/** Runs a Drizzle query, which does nothing until it is awaited. `Errors` shows a failure. */
export const run = async (query: PromiseLike<unknown>) => void (await query)

/** Shows every failure that nothing else has handled. */
export function Errors() {
  const [message, setMessage] = useState('')
  useEffect(() => {
    const listening = new AbortController()
    const options = { signal: listening.signal }
    addEventListener(
      'unhandledrejection',
      ({ reason }) => setMessage(reason?.message || 'Something went wrong.'),
      options,
    )
    addEventListener('submit', () => setMessage(''), options)
    return () => listening.abort()
  }, [])
  return (
    message && (
      <div className="notice error toast" role="alert">
        <p>{message}</p>
        <IconButton icon={X} label="Close" onClick={() => setMessage('')} />
      </div>
    )
  )
}

type FormProps = ComponentProps<'form'> & { onSave: (fields: FormData) => PromiseLike<unknown> }

/** Keeps its input if saving fails. */
export function Form({ onSave, ...props }: FormProps) {
  const [isBusy, setBusy] = useState(false)
  async function save(form: HTMLFormElement) {
    setBusy(true)
    try {
      await onSave(new FormData(form))
      form.reset()
    } finally {
      setBusy(false)
    }
  }
  return (
    <form
      {...props}
      aria-busy={isBusy}
      onSubmit={(event) => {
        event.preventDefault()
        if (!isBusy) save(event.currentTarget)
      }}
    />
  )
}

export function IconButton({
  icon: Icon,
  label,
  ...props
}: ComponentProps<'button'> & { icon: LucideIcon; label: string }) {
  return (
    <button type="button" className="icon" aria-label={label} title={label} {...props}>
      <Icon />
    </button>
  )
}

export function Avatar({ name }: { name: string }) {
  const letters = [...String(name)]
  const hue = letters.reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) % 360, 0)
  return (
    <span className="avatar" aria-hidden title={name} style={{ '--hue': hue } as CSSProperties}>
      {letters[0]}
    </span>
  )
}

export function Logo() {
  return (
    <div className="logo">
      <img src="/icon.svg" alt="" /> Board
    </div>
  )
}
