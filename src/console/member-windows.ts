/**
 * Lets the page call members that joined after it was loaded. Its Content Security Policy names the members of that
 * time, and cannot change. A hidden frame from the same node has a policy of its own, which names the current members,
 * and that policy governs the frame's `fetch`. So the browser still blocks calls to any other host.
 */

const LOAD_MS = 8_000

export class MemberWindows {
  readonly #home: string
  readonly #windows = new Map<string, typeof globalThis>()

  /** `home` is the address of the node that served the page. */
  constructor(home: string) {
    this.#home = home
  }

  /** Returns the window whose policy allows calls to this member, and by default the page's own. */
  for(url: string): typeof globalThis {
    return this.#windows.get(url) ?? globalThis
  }

  /** Loads a frame if a member is new. Earlier frames stay, because removing one would abort its calls. */
  async allow(urls: readonly string[]): Promise<void> {
    const missing = urls.filter((url) => url !== this.#home && !this.#windows.has(url))
    if (missing.length === 0) return
    const frame = document.createElement('iframe')
    frame.hidden = true
    frame.src = `${this.#home}/console/members`
    await new Promise((resolve) => {
      frame.onload = resolve
      setTimeout(resolve, LOAD_MS)
      document.body.append(frame)
    })
    const listed = frame.contentDocument?.getElementById('members')?.textContent.split(' ')
    const allowed = missing.filter((url) => listed?.includes(url))
    for (const url of allowed) this.#windows.set(url, frame.contentWindow as Window & typeof globalThis)
    if (allowed.length === 0) frame.remove()
  }
}
