import { type ComponentProps, useState } from 'react'
import { explain } from '../errors.ts'
import { Notice } from './notice.tsx'

/** Attributes of an input that must not be blank. */
export const TEXT = { pattern: '.*\\S.*', autoComplete: 'off', required: true }
export const textOf = (fields: FormData, name: string): string => String(fields.get(name)).trim()

type FormProps = ComponentProps<'form'> & {
  onSave: (fields: FormData) => Promise<unknown>
  /** For adding one item after another: the form empties immediately, because the user keeps typing. */
  isRepeated?: boolean
}

/** If saving fails, keeps what was typed and says why. */
export function Form({ onSave, isRepeated, children, ...props }: FormProps) {
  const [isBusy, setBusy] = useState(false)
  const [error, setError] = useState('')
  async function save(form: HTMLFormElement) {
    const fields = new FormData(form)
    setError('')
    if (isRepeated) form.reset()
    else setBusy(true)
    try {
      await onSave(fields)
    } catch (error) {
      if (!form.checkVisibility()) throw error // its dialog has closed, so `Notices` shows this
      setError(explain(error))
      const input = form.querySelector('input')
      if (isRepeated && input) input.value = `${fields.get(input.name)} ${input.value}`.trim()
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
    >
      {children}
      {error && <Notice isError>{error}</Notice>}
    </form>
  )
}
