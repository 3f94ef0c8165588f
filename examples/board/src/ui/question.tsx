import { type ReactNode, useEffect, useRef, useState } from 'react'
import { Form } from './form.tsx'

type Question = {
  title: string
  body?: ReactNode
  /** The label of the button that confirms. */
  action: string
  onConfirm: (fields: FormData) => Promise<unknown>
}

/** Opens the app's dialog. It outlives the component that asks, such as a card that a teammate moves. */
export let ask: (question: Question) => void

export function Questions() {
  const [question, setQuestion] = useState<Question>()
  useEffect(() => {
    ask = setQuestion
  }, [])
  return question && <Dialog {...question} onClose={() => setQuestion(undefined)} />
}

function Dialog({ title, body, action, onConfirm, onClose }: Question & { onClose: () => void }) {
  const dialog = useRef<HTMLDialogElement>(null)
  useEffect(() => dialog.current?.showModal(), [])
  const close = () => dialog.current?.close()
  // What has been sent cannot be cancelled.
  const [isBusy, setBusy] = useState(false)
  function confirm(fields: FormData) {
    setBusy(true)
    return onConfirm(fields)
      .then(close)
      .finally(() => setBusy(false))
  }
  return (
    <dialog
      ref={dialog}
      aria-label={title}
      onClose={onClose}
      onCancel={(event) => isBusy && event.preventDefault()}
    >
      <Form className="panel" onSave={confirm}>
        <h2>{title}</h2>
        {body}
        <div className="buttons">
          <button type="button" disabled={isBusy} onClick={close}>
            Cancel
          </button>
          <button type="submit" className="primary">
            {action}
          </button>
        </div>
      </Form>
    </dialog>
  )
}
