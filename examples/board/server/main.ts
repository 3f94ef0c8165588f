/** The only backend: it signs users in. Browsers get everything else from debros. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { toNodeHandler } from 'better-auth/node'

for (const name of ['APP_URL', 'BETTER_AUTH_SECRET']) {
  if (!process.env[name]) throw new Error(`Set ${name}; see README.md`)
}
const { auth } = await import('./auth.ts')
const handle = toNodeHandler(auth)
const server = createServer((request, response) => {
  // Rate limits need an address. Nodes fetch the signing keys without a proxy.
  request.headers['x-forwarded-for'] ??= request.socket.remoteAddress
  handle(request, response).catch((error) => {
    console.error(error)
    response.destroy()
  })
})
await once(server.listen(3001, '127.0.0.1'), 'listening')
console.log('Sign-in is ready on port 3001')
