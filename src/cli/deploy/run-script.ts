/** `debros deploy run`: uploads a script with what it imports, and has one node run it. */
import { READ_ONLY_CODE_LEVEL } from '../../base/index.ts'
import { deployFailed } from '../../deploy/format/index.ts'
import type { Io } from '../io.ts'
import { visible } from '../terminal/display.ts'
import { uploadMissing } from './deploy.ts'
import type { DeployClient } from './deploy-client.ts'
import { packageScript } from './package.ts'

/** Returns the script's exit code. Only its output goes to standard output. */
export async function runScript(
  client: DeployClient,
  path: string,
  args: readonly string[],
  io: Io,
): Promise<number> {
  const { featureLevel = 0 } = await client.call('list', {})
  if (featureLevel < READ_ONLY_CODE_LEVEL)
    throw deployFailed(
      'scripts need a finalized upgrade: upgrade all nodes, and run "debros cluster finalize"',
    )
  const { code, chunks, notes } = await packageScript(client.project, path, args)
  for (const note of notes) io.error(note)
  await uploadMissing(client, chunks, { ...io, out: () => {} })
  io.error(`Running ${path} on one node. Ctrl-C does not stop it.`)
  const { exitCode } = await client.call('run', { code, name: path }, ({ output, isError }) => {
    // A tab may separate the columns of what a script exports.
    if (output !== undefined) io[isError ? 'error' : 'out'](output.split('\t').map(visible).join('\t'))
  })
  return exitCode
}
