/** Lets the user copy the last action as a shell command or as code. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { useActing } from './acting.tsx'
import { type Action, snippetsOf } from './snippets.ts'
import { useShared } from './state.tsx'

interface CopyAsInit {
  readonly what: Action
  /** URL of the node that the action targets. @default the current node */
  readonly url?: string
}

export function CopyAs(init: CopyAsInit): JSX.Element | null {
  // Offer no SQL command while impersonating a user: it would not be a dry run, and would bypass row-level security.
  if (useActing().user && init.what.kind === 'sql') return null
  return (
    // biome-ignore lint/a11y/useSemanticElements: a fieldset would be in the way of its form
    <span class="copy-as" role="group" aria-label="Copy as">
      <span aria-hidden="true">Copy as</span>
      <Choices {...init} />
    </span>
  )
}

/** A compact `CopyAs`, for example for table rows. `about` identifies the row for screen readers. */
export function CopyMenu({ about, ...init }: CopyAsInit & { readonly about: string }): JSX.Element {
  const [isOpen, setOpen] = useState(false)
  return (
    // biome-ignore lint/a11y/useSemanticElements: a fieldset would be in the way of its form
    <span class="copy-as" role="group" aria-label={`Copy as: ${about}`}>
      <button type="button" class="plain quiet" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        Copy as
      </button>
      {isOpen && <Choices {...init} />}
    </span>
  )
}

function Choices({ what, url }: CopyAsInit): JSX.Element {
  const { connection, session, say } = useShared()
  const snippets = snippetsOf(what, { session, url: url ?? connection.member.url })
  const copy = (name: string, text: string): void => {
    copyText(text).then(
      () => say(`Copied for ${name}`),
      () => say('This browser denied access to the clipboard', true),
    )
  }
  return (
    <>
      {Object.entries(snippets).map(([name, text]) => (
        <button type="button" class="plain" key={name} title={text} onClick={() => copy(name, text)}>
          {name}
        </button>
      ))}
    </>
  )
}

/**
 * Copies text to the clipboard. Falls back to `execCommand`, because the clipboard API needs a secure context and is
 * missing in some browsers. Rejects if neither works.
 */
export async function copyText(text: string): Promise<void> {
  try {
    await navigator.clipboard.writeText(text)
  } catch {
    copyBySelection(text)
  }
}

function copyBySelection(text: string): void {
  const { activeElement } = document
  const area = document.createElement('textarea')
  area.value = text
  // Attach the text area to the open dialog, if any, because text outside it cannot be selected.
  const place = document.querySelector('dialog[open]') ?? document.body
  place.append(area)
  area.select()
  const isCopied = document.execCommand('copy')
  area.remove()
  if (activeElement instanceof HTMLElement) activeElement.focus()
  if (!isCopied) throw new Error('this browser denied access to the clipboard')
}
