/** Runs on every node. Its SQL bypasses row-level security. */
import type { AppServer } from 'debros/client'
import { checkAccount, forgetDevices } from './account.ts'
import { createAuth } from './auth.ts'
import { sendDigests } from './digest.ts'
import { receiveTask } from './webhook.ts'

let auth: ReturnType<typeof createAuth> | undefined

export default {
  fetch(request, env) {
    const url = new URL(request.url)
    if (url.pathname === '/api/tasks') return receiveTask(request, env)
    if (url.pathname === '/api/account') return checkAccount(env.client.database(), url)
    auth ??= createAuth(env)
    return auth.handler(request)
  },
  async scheduled(event, env) {
    await forgetDevices(env.client.database()).catch(console.error)
    await sendDigests(event, env)
  },
} satisfies AppServer
