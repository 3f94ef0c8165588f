// Notes of people who log in. They are kept on the device, so the page also works on a plane: see docs/offline-sync.md.
// The page has no server of its own: notes.sql says who sees which rows.
import { newClient, sql } from 'debros/client'
import { ErrorResponse, UserManager, WebStorageStateStore } from 'oidc-client-ts'

const page = location.origin + location.pathname
const users = new UserManager({
  authority: 'http://localhost:9000',
  client_id: 'notes',
  redirect_uri: page,
  scope: 'openid email offline_access',
  prompt: 'consent', // without it, providers ignore offline_access, and send no refresh token
  automaticSilentRenew: false, // the client asks for a token when it needs one
  userStore: new WebStorageStateStore({ store: localStorage }), // so people stay logged in
})
const client = newClient({
  appName: 'notes',
  // A refresh token works only once, so tabs take turns.
  getAccessToken: () => navigator.locks.request('login', idToken),
})
const find = (selector) => document.querySelector(selector)
const [status, form] = [find('[role=status]'), find('form')]

/** Renews the login in its last minute. If the provider has ended it, the notes stay until the user logs in again. */
async function idToken() {
  const user = await users.getUser()
  if (user.profile.exp * 1000 > Date.now() + 60_000) return user.id_token
  try {
    return (await users.signinSilent()).id_token
  } catch (error) {
    if (error instanceof ErrorResponse || !user.refresh_token) find('#log-in').hidden = false
    throw error
  }
}

function showProgress({ progress }) {
  const bar = find('progress')
  bar.hidden = progress === undefined
  if (progress && form.hidden) status.textContent = `Downloading: ${progress.rows} notes so far`
  if (progress?.rowsTotal) bar.value = progress.rows / progress.rowsTotal
  else bar.removeAttribute('value')
}

/** Shows this person's notes from the device, and sends what they write there when there is a network. */
async function open({ sub, email }) {
  const local = await client.replica({ tables: ['notes'], owner: sub, onStatus: showProgress })
  const me = `accounts:${sub}`
  form.hidden = false

  form.onsubmit = async (event) => {
    event.preventDefault()
    const [text, friend] = [form.text.value, form.friend.value || null]
    await local.write(sql`INSERT INTO notes (id, text, shared_with, owner, author, written)
      VALUES (${crypto.randomUUID()}, ${text}, ${friend}, ${me}, ${email}, ${Date.now()})`)
    form.reset()
  }
  find('#log-out').onclick = async () => {
    const unsaved = local.status.waiting + local.status.refused
    if (unsaved > 0 && !confirm(`${unsaved} changes are only on this device. Log out, and lose them?`)) return
    await local.remove()
    await users.removeUser()
    location.reload()
  }
  window.onstorage = async () => (await users.getUser()) ?? location.reload() // logged out in another tab

  /** The values of each write begin with the note's id and text. */
  const noteOf = ({ statements: [{ positional }] }) => ({
    id: positional[0],
    text: positional[1] ?? 'A deletion',
  })
  let notes = []
  async function show() {
    const { isConnected, waiting, problem } = local.status
    status.title = problem?.message ?? ''
    status.textContent = `${email}${isConnected ? '' : ', offline'}${waiting > 0 ? `, ${waiting} to send` : ''}`
    const unsent = new Set((await local.waiting()).map((write) => noteOf(write).id))
    find('#notes').replaceChildren(
      ...notes.map(({ id, text, owner, author, shared_with }) => {
        const about = owner !== me ? `from ${author}` : shared_with ? `for ${shared_with}` : ''
        const remove = () => local.write(sql`DELETE FROM notes WHERE id = ${id}`)
        return item(text, unsent.has(id) ? 'not sent yet' : about, owner === me && { Delete: remove })
      }),
    )
    // Nothing that somebody has typed is lost, even if the cluster did not take it.
    find('#refused').replaceChildren(
      ...(await local.refused()).map((write) => {
        const dismiss = () => local.dismiss([write.id])
        const edit = () => {
          form.text.value = noteOf(write).text
          return dismiss()
        }
        return item(noteOf(write).text, write.outcome.message, { Edit: edit, Dismiss: dismiss })
      }),
    )
  }
  follow(local.statusChanges(), show)
  const all = local.live(sql`SELECT * FROM notes ORDER BY written DESC`)
  follow(all.lists(), (list) => {
    notes = list
    return show()
  })
}

/** Goes on after a failure: calls fail while another tab has the notes and does not respond. */
async function follow(changes, show) {
  for await (const change of changes) await show(change).catch(report)
}

function item(text, about, actions) {
  const [entry, words, small] = ['li', 'span', 'small'].map((name) => document.createElement(name))
  words.append(text)
  small.append(about)
  entry.append(words, small)
  for (const [name, run] of Object.entries(actions || {})) {
    const button = document.createElement('button')
    button.append(name)
    button.onclick = run
    entry.append(button)
  }
  return entry
}

/** Keeps everything that this page has loaded, for visits without a network. */
async function keepPage() {
  await navigator.serviceWorker.register('offline.js')
  const files = performance.getEntriesByType('resource').map(({ name }) => name)
  // Only scripts: Firefox also lists the icon that it did not find, and one missing file fails `addAll`.
  const scripts = files.filter((name) => name.startsWith(new URL('bundle/', page).href))
  const cache = await caches.open('notes')
  await cache.addAll([page, ...new Set(scripts)])
}

async function start() {
  if (new URLSearchParams(location.search).has('code')) {
    await users.signinCallback()
    history.replaceState({}, '', page)
  }
  const user = await users.getUser()
  find('#log-in').hidden = user !== null
  find('#log-in').onclick = () => users.signinRedirect()
  find('#log-out').hidden = user === null
  if (user === null) status.textContent = 'Log in to see your notes'
  else await open(user.profile)
  await keepPage().catch(({ message }) => {
    find('[role=alert]').textContent = `This page may not open offline: ${message}`
  })
}
const report = ({ message }) => status.replaceChildren(message)
window.onunhandledrejection = ({ reason }) => report(reason)
start()
