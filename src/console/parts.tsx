/** Small components that every view uses. */
import type { ComponentChildren, ComponentProps, JSX } from 'preact'
import { useEffect, useId, useRef, useState } from 'preact/hooks'
import { Text } from './values.tsx'

/** The maximum length of an error message on the page. Messages can be long, because they may quote data. */
const ERROR_CHARS = 4_000

export function Title({
  text,
  children,
}: {
  readonly text: string
  readonly children?: ComponentChildren
}): JSX.Element {
  return (
    <header class="title">
      <h1>
        <Text text={text} />
      </h1>
      <div class="tools">{children}</div>
    </header>
  )
}

/** Explains why the user sees nothing here, and who can change that. */
export function Locked({ what, reason }: { readonly what: string; readonly reason: string }): JSX.Element {
  return (
    <p class="notice">
      <b>You cannot {what}.</b> {reason}.
    </p>
  )
}

export function Problem({ text }: { readonly text: string | undefined }): JSX.Element | null {
  return text === undefined ? null : (
    <p class="notice bad" role="alert">
      <Text text={text} limit={ERROR_CHARS} />
    </p>
  )
}

/** A scroll container for wide tables, accessible by keyboard. */
export function Scroll({
  label,
  children,
}: {
  readonly label: string
  readonly children: ComponentChildren
}): JSX.Element {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: people without a mouse scroll with the arrow keys
    <section aria-label={label} class="scroll" tabIndex={0}>
      {children}
    </section>
  )
}

/**
 * A table column's heading. Use `{ number }` for a right-aligned column, and `{ unseen }` for a heading that only
 * screen readers announce.
 */
type Column = string | { readonly number: string } | { readonly unseen: string }

/** A table with a row for each child. */
export function Listing({
  label,
  columns,
  children,
}: {
  readonly label: string
  readonly columns: readonly Column[]
  readonly children: ComponentChildren
}): JSX.Element {
  return (
    <Scroll label={label}>
      <table>
        <thead>
          <tr>
            {columns.map((column, i) => (
              <th
                scope="col"
                key={i}
                class={typeof column === 'object' && 'number' in column ? 'number' : undefined}
              >
                {typeof column === 'string' ? (
                  column
                ) : 'number' in column ? (
                  column.number
                ) : (
                  <span class="unseen">{column.unseen}</span>
                )}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </Scroll>
  )
}

/** A form that calls `submit` instead of navigating to another page. */
export function Form({
  submit,
  ...form
}: { readonly submit: () => void } & ComponentProps<'form'>): JSX.Element {
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault()
    submit()
  }
  return <form {...form} onSubmit={onSubmit} />
}

/** An input that calls `change` with its text as the user types. */
export function Input({
  change,
  ...input
}: { readonly change: (text: string) => void } & ComponentProps<'input'>): JSX.Element {
  return <input {...input} onInput={({ currentTarget }) => change(currentTarget.value)} />
}

/** A form with one text input. The children are its buttons. */
export function Line({
  label,
  placeholder = label,
  text,
  change,
  enter,
  children,
  ...input
}: {
  readonly label: string
  readonly placeholder?: string
  readonly text: string
  readonly change: (text: string) => void
  readonly enter: () => void
  readonly required?: boolean
  readonly children: ComponentChildren
}): JSX.Element {
  return (
    <Form class="tools" submit={enter}>
      <Input
        {...input}
        class="grow mono"
        aria-label={label}
        placeholder={placeholder}
        value={text}
        change={change}
      />
      {children}
    </Form>
  )
}

export function Field({
  label,
  children,
  hint,
}: {
  readonly label: string
  readonly children: ComponentChildren
  readonly hint?: string
}): JSX.Element {
  return (
    <div class="field">
      {/* biome-ignore lint/a11y/noLabelWithoutControl: the control is among the children */}
      <label class="field">
        <span>{label}</span>
        {children}
      </label>
      {hint && <small>{hint}</small>}
    </div>
  )
}

/** A modal dialog. Escape closes it, and returns the focus to the previous element. */
export function Dialog({
  title,
  close,
  isWide,
  isEdited,
  children,
}: {
  readonly title: string
  readonly close: () => void
  readonly isWide?: boolean
  /** Makes the first Escape only warn. */
  readonly isEdited?: boolean
  readonly children: ComponentChildren
}): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null)
  const id = useId()
  const [isWarned, setWarned] = useState(false)
  const onCancel = (event: Event): void => {
    // A file picker's cancel event bubbles up to here.
    if (!isEdited || isWarned || event.target !== dialog.current) return
    event.preventDefault()
    setWarned(true)
  }
  useEffect(() => {
    const before = document.activeElement
    dialog.current?.showModal()
    return () => (before as HTMLElement | null)?.focus?.()
  }, [])
  return (
    <dialog
      ref={dialog}
      class={isWide ? 'wide' : undefined}
      aria-labelledby={id}
      onClose={close}
      onCancel={onCancel}
      onInput={() => setWarned(false)}
    >
      <h2 id={id}>
        <Text text={title} />
      </h2>
      {isWarned && (
        <p class="notice warning" role="alert" ref={(notice) => notice?.scrollIntoView({ block: 'nearest' })}>
          Press Escape again to discard your changes.
        </p>
      )}
      {children}
    </dialog>
  )
}

export function countText(count: number, noun: string): string {
  return `${count.toLocaleString()} ${noun}${count === 1 ? '' : 's'}`
}

export function bytesText(bytes: number): string {
  const units = ['B', 'KB', 'MB', 'GB', 'TB']
  const step = Math.min(units.length - 1, Math.floor(Math.log10(Math.max(1, bytes)) / 3))
  const value = bytes / 1000 ** step
  return `${value < 10 && step > 0 ? value.toFixed(1) : Math.round(value)} ${units[step]}`
}

export function msText(ms: number): string {
  if (ms < 1) return `${ms.toFixed(2)} ms`
  if (ms < 1000) return `${ms < 10 ? ms.toFixed(1) : Math.round(ms)} ms`
  const seconds = ms / 1000
  if (seconds < 60) return `${seconds.toFixed(seconds < 10 ? 1 : 0)} s`
  const minutes = Math.round(seconds / 60)
  if (minutes < 60) return `${minutes} min`
  const hours = Math.round(minutes / 60)
  return hours < 48 ? `${hours} h` : `${Math.round(hours / 24)} days`
}

export function timeText(ms: number): string {
  const date = new Date(ms)
  const time = date.toLocaleTimeString([], { hourCycle: 'h23', timeZoneName: 'short' })
  return date.toDateString() === new Date().toDateString() ? time : `${date.toLocaleDateString()} ${time}`
}
