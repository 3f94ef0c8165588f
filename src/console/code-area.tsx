/**
 * A text area for SQL, with highlighting. The colours are a layer over a native text area, so selection, undo and
 * screen readers work as usual, and the text area alone remains if the highlighter does not load.
 */
import type { ComponentProps, JSX } from 'preact'
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import type { Member } from './connection.ts'
import { useShared } from './state.tsx'

/** The hash of the highlighter's file, which the build fills in. */
declare const HIGHLIGHTER_HASH: string

/** Longer texts stay plain, because every keystroke highlights the whole text. */
const HIGHLIGHTED_CHARS_MAX = 20_000

export function CodeArea(area: { readonly value: string } & ComponentProps<'textarea'>): JSX.Element {
  const { connection } = useShared()
  const [highlight, setHighlight] = useState(() => window.highlightSql)
  useEffect(() => {
    void loadHighlighter(connection.members).then(() => setHighlight(() => window.highlightSql))
  }, [connection.member])
  const { value } = area
  // The added line break gives an empty last line its height.
  const tokens = useMemo(
    () => (value.length > HIGHLIGHTED_CHARS_MAX ? undefined : highlight?.(`${value}\n`)),
    [value, highlight],
  )
  const layer = useRef<HTMLSpanElement>(null)
  const align = (): void => layer.current?.scrollTo(0, layer.current.previousElementSibling?.scrollTop ?? 0)
  useLayoutEffect(align)
  return (
    <span class="code-area">
      <textarea {...area} spellcheck={false} autocapitalize="none" onScroll={align} />
      {tokens && (
        <span ref={layer} aria-hidden="true">
          {tokens.map(({ text, kind }, i) => (
            <span key={i} class={kind && `sql-${kind}`} data-text={text} />
          ))}
        </span>
      )}
    </span>
  )
}

/** Tries each member, because the page's node may be down, and another version may have a different file. */
async function loadHighlighter(members: readonly Member[]): Promise<void> {
  for (const { url } of members) {
    if (window.highlightSql) return
    const script = document.createElement('script')
    script.src = `${url}/console/highlighter.js`
    script.integrity = HIGHLIGHTER_HASH
    script.crossOrigin = 'anonymous'
    await new Promise((resolve) => {
      script.onload = script.onerror = resolve
      document.head.append(script)
    })
    script.remove()
  }
}
