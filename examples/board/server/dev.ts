/** `npm run dev`: starts a cluster, applies the migrations, and then starts the sign-in server and Vite. */
import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { createServer } from 'vite'

// This shell may have the settings of a deployment, which must not be migrated by accident.
for (const name of ['DEBROS_URL', 'DEBROS_API_KEY', 'DEBROS_USER']) delete process.env[name]
process.env.BOOTSTRAP_PEERS = '127.0.0.1:4001,127.0.0.1:4002,127.0.0.1:4003'
process.env.APP_URL = 'http://localhost:5173'

const cluster = spawn('debros', ['dev', '--gateway-port', '6001'], {
  env: {
    LOG_LEVEL: 'error',
    ...process.env,
    DEBROS_LOGIN_PROVIDERS: 'logins.json',
    DEBROS_COMMAND: 'node_modules/.bin/debros',
  },
  stdio: ['ignore', 'pipe', 'inherit'],
  detached: true, // so that Ctrl-C reaches it only once, through the handlers below
})
cluster.on('close', (code) => process.exit(code ?? 1))
for (const event of ['exit', 'SIGINT', 'SIGTERM', 'SIGHUP'])
  process.on(event, () => cluster.killed || cluster.kill())
await new Promise<void>((resolve) => {
  createInterface(cluster.stdout).on('line', (line) => {
    console.log(line)
    if (line.startsWith('The cluster is ready')) resolve()
  })
})

const [code] = await once(spawn('npm', ['run', '--silent', 'db:migrate'], { stdio: 'inherit' }), 'exit')
// The cluster stays up, because a migration that needs confirmation cannot be applied without it.
if (code !== 0)
  console.error('The migrations failed. Fix them, and run "npm run db:migrate" in another terminal.')

const secret = 'data/dev/auth.secret'
if (!existsSync(secret)) writeFileSync(secret, randomBytes(32).toString('hex'), { mode: 0o600 })
process.env.BETTER_AUTH_SECRET = readFileSync(secret, 'utf8')
await import('./main.ts')

await (await createServer()).listen()
console.log(`\nOpen ${process.env.APP_URL}`)
