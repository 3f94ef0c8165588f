/** Makes file modes bind an app's process even if the node runs as root, so that read-only code stays so. */
import { execFile } from 'node:child_process'
import { access, constants } from 'node:fs/promises'
import { promisify } from 'node:util'
import { errorMessage } from '../base/index.ts'
import { deployFailed } from './format/index.ts'

/** Replaces itself with the program that follows. The user stays root. */
const SETPRIV = '/usr/bin/setpriv'
const FLAGS = ['--bounding-set=-dac_override', '--inh-caps=-dac_override', '--']

/** The words to put before a command, so that it cannot write to `readOnlyFolder`. Rejects if nothing can stop it. */
export async function launcherFor(readOnlyFolder: string, program: readonly string[]): Promise<string[]> {
  if (process.geteuid?.() !== 0) return []
  try {
    await access(readOnlyFolder, constants.W_OK)
  } catch {
    return [] // a container has dropped the capability already
  }
  // In a container, root may then no longer enter the folders of other users.
  const usable = [readOnlyFolder, ...program].flatMap((path) => ['-a', '-r', path])
  try {
    await promisify(execFile)(SETPRIV, [...FLAGS, 'test', '!', '-w', readOnlyFolder, ...usable])
  } catch (error) {
    throw deployFailed(
      "this node runs as root, and cannot make the code's folder read-only, so files that the app writes would be lost. " +
        `Run the node as an ordinary user. As root, it needs setpriv from util-linux, the capability SETPCAP, and modes that let it read debros and TMPDIR (${errorMessage(error).trim()})`,
    )
  }
  return [SETPRIV, ...FLAGS]
}
