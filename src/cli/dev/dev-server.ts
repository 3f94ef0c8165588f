/** `debros dev -- COMMAND`: runs a framework's own dev server with a migrated database, as a deployment would have. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { DebrosError, errorMessage } from '../../base/index.ts'
import { newClient } from '../../client/index.ts'
import { databaseVariables } from '../../deploy/format/index.ts'
import { migrate } from '../deploy/deploy.ts'
import { DeployClient } from '../deploy/deploy-client.ts'
import { EXIT_FAILURE, EXIT_NO, EXIT_OK } from '../exit-codes.ts'
import type { Io } from '../io.ts'
import type { MigrateOptions } from '../migrate/migrator.ts'

const KEY_NAME = 'debros dev'
const TIMEOUT_MS = 90_000

/** Needs the project's development cluster to be ready. Resolves with the command's exit code. */
export async function runDevServer(
  [program = '', ...args]: readonly string[],
  options: Omit<MigrateOptions, 'timeout'>,
  io: Io,
  signal: AbortSignal,
): Promise<number> {
  const deployer = new DeployClient({ dev: true, timeout: TIMEOUT_MS }, io)
  const { namespace, migrations, devPort } = deployer.project
  if (migrations && !(await migrate(deployer, migrations, { ...options, timeout: TIMEOUT_MS }, io)))
    return EXIT_NO
  const database = databaseVariables({ url: deployer.url, namespace, apiKey: await replaceKey(deployer) })
  if (signal.aborted) return EXIT_OK
  // It shares the terminal, for its keyboard shortcuts and Ctrl-C. The shell's database URLs may be production's.
  const child = spawn(program, args, {
    stdio: 'inherit',
    env: { PORT: `${devPort}`, ...io.env, DEBROS_URL: undefined, ...database },
  })
  signal.addEventListener('abort', () => killTree(child, 'SIGTERM'))
  process.once('exit', () => killTree(child, 'SIGKILL'))
  try {
    const [code] = await once(child, 'exit')
    return signal.aborted ? EXIT_OK : (code ?? EXIT_FAILURE)
  } catch (cause) {
    throw new DebrosError('INPUT_INVALID', `cannot run ${program}: ${errorMessage(cause)}`, { cause })
  }
}

/** npm's shell does not pass signals on, and a process group of its own would cost the command its terminal. */
function killTree({ pid, exitCode, signalCode }: ChildProcess, signal: NodeJS.Signals): void {
  if (pid === undefined || exitCode !== null || signalCode !== null) return
  const pids = [pid]
  for (const parent of pids) {
    const { stdout } = spawnSync('pgrep', ['-P', `${parent}`], { encoding: 'utf8' })
    pids.push(...(stdout?.match(/\d+/g) ?? []).map(Number))
    try {
      process.kill(parent, signal)
    } catch {
      // It has already exited.
    }
  }
}

/** Issues a key with the rights of deployed code, and revokes that of the previous run. */
async function replaceKey(deployer: DeployClient): Promise<string> {
  const session = await deployer.call('session', {})
  await using client = newClient({
    appName: deployer.project.namespace,
    url: deployer.url,
    apiKey: session.text,
  })
  const keys = client.keys()
  for (const { id, name, revokedMs } of await keys.list())
    if (name === KEY_NAME && !revokedMs) await keys.revoke(id)
  return (await keys.issue({ name: KEY_NAME })).text
}
