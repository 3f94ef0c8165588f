/** The question that precedes every destructive action. */
import type { ComponentChildren, ComponentProps, JSX } from 'preact'
import { Dialog, Problem } from './parts.tsx'
import { useAction, useOpened, useProblem } from './state.tsx'

interface Question {
  readonly title: string
  /** The label of the button that confirms. */
  readonly label: string
  /** If it throws, the dialog shows the error. */
  readonly run: () => Promise<void> | void
  readonly children?: ComponentChildren
}

interface ConfirmInit extends Question {
  readonly close: () => void
  readonly disabled?: boolean
}

export function Confirm({ title, label, run, close, disabled, children }: ConfirmInit): JSX.Element {
  const [problem, setProblem] = useProblem()
  const [isBusy, act] = useAction(setProblem)
  const confirm = async (): Promise<void> => {
    setProblem(undefined)
    await run()
  }
  return (
    <Dialog title={title} close={close}>
      {children}
      <Problem text={problem} />
      {/* Cancel gets the focus, so that a second Enter does no harm. */}
      <div class="tools">
        <button type="button" autofocus onClick={close}>
          {/* An action that was sent cannot be taken back. */}
          {isBusy ? 'Close' : 'Cancel'}
        </button>
        <button type="button" class="danger" disabled={isBusy || disabled} onClick={() => act(confirm)}>
          {label}
        </button>
      </div>
    </Dialog>
  )
}

/** A button that asks before it acts. The question closes once the action has succeeded. */
export function ConfirmButton({
  question,
  ...button
}: { readonly question: Question } & ComponentProps<'button'>): JSX.Element {
  const [isAsked, setAsked] = useOpened<true>()
  const run = async (): Promise<void> => {
    await question.run()
    setAsked(undefined)
  }
  return (
    <>
      <button type="button" {...button} onClick={() => setAsked(true)} />
      {isAsked && <Confirm {...question} run={run} close={() => setAsked(undefined)} />}
    </>
  )
}

/** Closes a dialog, and asks first if that would lose edits. */
export function CloseButton({
  close,
  isEdited,
}: {
  readonly close: () => void
  readonly isEdited: boolean
}): JSX.Element {
  const question = { title: 'Discard your changes?', label: 'Discard', run: close }
  return isEdited ? (
    <ConfirmButton question={question}>Close</ConfirmButton>
  ) : (
    <button type="button" onClick={close}>
      Close
    </button>
  )
}
