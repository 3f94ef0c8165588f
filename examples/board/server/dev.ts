/** `npm run dev`: starts a cluster and Vite, and deploys the server code on each save. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { build, createServer, type Plugin } from 'vite'

function debros(...args: string[]) {
  // Detached, so that Ctrl-C reaches it only once, from here.
  const child = spawn('debros', args, { env: { LOG_LEVEL: 'error', ...process.env }, detached: true })
  for (const output of [child.stdout, child.stderr]) output.on('data', (text) => process.stdout.write(text))
  const stop = () => child.killed || child.kill()
  process.on('exit', stop)
  return child.on('close', () => process.off('exit', stop))
}

const cluster = debros('dev', '--app').on('close', (code) => process.exit(code ?? 1))
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
  process.on(signal, () => cluster.killed || cluster.kill())
await new Promise((ready) =>
  cluster.stdout.on('data', (text) => text.includes('cluster is ready') && ready(0)),
)
debros('logs', '--dev', '--follow')
await (await createServer({ server: { host: process.argv.includes('--host') } })).listen()
const deploy: Plugin = {
  name: 'deploy',
  writeBundle: async () => void (await once(debros('deploy', '--dev'), 'close')),
}
await build({ build: { ssr: true, watch: {} }, plugins: [deploy], logLevel: 'warn' })
