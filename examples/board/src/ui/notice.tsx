import { X } from 'lucide-react'
import { type ReactNode, useEffect, useRef, useState } from 'react'
import { explain } from '../errors.ts'
import { IconButton } from './parts.tsx'

type NoticeProps = { isError?: boolean; children: ReactNode; actions?: ReactNode }

export function Notice({ isError, children, actions }: NoticeProps) {
  return (
    <div className={isError ? 'notice error' : 'notice'} role={isError ? 'alert' : undefined}>
      <p>{children}</p>
      {actions && <div className="buttons">{actions}</div>}
    </div>
  )
}

/** Keeps notices on the screen, however the page is scrolled. Adds any failure that nothing else has handled. */
export function Notices({ children }: { children: ReactNode[] }) {
  const stack = useRef<HTMLDivElement>(null)
  const [failure, setFailure] = useState<{ reason: unknown }>()
  useEffect(() => {
    addEventListener('unhandledrejection', setFailure)
    return () => removeEventListener('unhandledrejection', setFailure)
  }, [])
  // Showing a popover again puts it above an open dialog.
  const count = children.filter(Boolean).length
  useEffect(() => {
    stack.current?.hidePopover()
    if (count > 0 || failure) stack.current?.showPopover()
  }, [count, failure])
  return (
    <div ref={stack} className="notices" popover="manual">
      {failure && (
        <Notice isError actions={<IconButton icon={X} label="Close" onClick={() => setFailure(undefined)} />}>
          {explain(failure.reason)}
        </Notice>
      )}
      {children}
    </div>
  )
}
