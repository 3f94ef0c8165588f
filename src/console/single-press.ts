/**
 * Makes a double click or a held Enter count as one press. `useAction` alone cannot: a fast action has ended before the
 * second click, which may also land on another control, such as the button that confirms, or Cancel in place of Run.
 */

/** Other buttons, such as Next or a column's heading, are meant to be pressed in quick succession. */
const ACTIONS = '.main, .danger, [type="submit"], dialog button'

export function ignoreRepeatedPresses(): void {
  let beganOnAction = false
  const onMouse = (event: MouseEvent): void => {
    if (event.detail <= 1) beganOnAction = isOnAction(event)
    else if (beganOnAction || isOnAction(event)) ignore(event)
  }
  const onKey = (event: KeyboardEvent): void => {
    const acts = event.ctrlKey || event.metaKey || isOnAction(event)
    if (event.key === 'Enter' && event.repeat && acts) ignore(event)
  }
  for (const type of ['mousedown', 'click', 'dblclick'] as const) addEventListener(type, onMouse, true)
  addEventListener('keydown', onKey, true)
}

function isOnAction({ target }: Event): boolean {
  return target instanceof Element && target.closest('button')?.matches(ACTIONS) === true
}

function ignore(event: Event): void {
  event.preventDefault()
  event.stopPropagation()
}
