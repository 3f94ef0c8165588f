/** Getting a wallet, taking it elsewhere, and signing out. */
import { errorText } from '../core/errors.ts'
import { checkNick } from '../core/names.ts'
import type { Session } from '../core/session.ts'
import { newWallet, type Wallet, walletFromFile, walletToFile } from '../core/wallet.ts'
import { find, make } from './dom.ts'
import { forgetEverything, WALLET } from './storage.ts'

/** Set once the wallet is known to exist outside this browser. */
const HAS_COPY = 'anchat wallet has a copy'

/** Resolves with the stored wallet, or else with what the user enters. Without a name, the wallet keeps its own. */
export function getWallet(): Promise<{ readonly wallet: Wallet; readonly nick?: string | undefined }> {
  // Another tab has signed in or out.
  addEventListener('storage', ({ key }) => (key === WALLET || key === null) && location.reload())
  const stored = localStorage.getItem(WALLET)
  if (stored !== null) return Promise.resolve({ wallet: walletFromFile(stored) })
  const [name, picker] = [find<HTMLInputElement>('[name=nick]'), find<HTMLInputElement>('[name=file]')]
  find('#welcome').hidden = false
  name.focus()
  return new Promise((resolve) => {
    find('#welcome form').onsubmit = async (event) => {
      event.preventDefault()
      try {
        const file = picker.files?.[0]
        const nick = file !== undefined && name.value === '' ? undefined : checkNick(name.value)
        const wallet = file === undefined ? newWallet() : walletFromFile(await file.text())
        // After a double click, the first wallet is already in use.
        if (localStorage.getItem(WALLET) !== null) return
        localStorage.setItem(WALLET, walletToFile(wallet))
        if (file !== undefined) localStorage.setItem(HAS_COPY, 'true')
        find('#welcome').hidden = true
        resolve({ wallet, nick })
      } catch (error) {
        find('#welcome [role=alert]').textContent = errorText(error)
      }
    }
  })
}

/** `removeCopy` deletes the messages that the device keeps. */
export function offerAccount(session: Session, wallet: Wallet, removeCopy: () => Promise<void>): void {
  const hasCopy = (): boolean => localStorage.getItem(HAS_COPY) !== null
  find('#only-copy').hidden = hasCopy()
  find('#address').textContent = wallet.address
  find('#me').onclick = () => find<HTMLDialogElement>('#account').showModal()
  const href = URL.createObjectURL(new Blob([walletToFile(wallet)], { type: 'application/json' }))
  for (const button of document.querySelectorAll<HTMLElement>('.download')) {
    button.onclick = () => {
      make('a', { href, download: `anchat-${wallet.address.slice(0, 6)}.json` }).click()
      localStorage.setItem(HAS_COPY, 'true')
      find('#only-copy').hidden = true
    }
  }
  find('#sign-out').onclick = async () => {
    const unsent = session.outbox.posts.length + session.rooms.filter(({ draft }) => draft !== '').length
    const question = [
      hasCopy()
        ? 'Sign out? You need your wallet file to sign in again.'
        : 'You have not downloaded your wallet. If you sign out, you lose this identity and its rooms for good.',
      ...(unsent > 0 ? [`Unsent messages and drafts are deleted: ${unsent}.`] : []),
    ]
    if (!confirm(question.join('\n\n'))) return
    await session.stop()
    await removeCopy()
    forgetEverything()
    location.reload()
  }
}
