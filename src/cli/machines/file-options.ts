/** The options of all commands that read `cluster.yaml`. */
import type { Command } from 'commander'
import { CLUSTER_FILE } from '../connect/tunnel.ts'
import { type Io, processStreams } from '../io.ts'
import type { SshInit } from './ssh.ts'

export interface FileOptions {
  readonly file: string
  readonly sshConfig?: string
}

export function withFile(command: Command): Command {
  return command
    .option('-f, --file <file>', 'the description of the cluster', CLUSTER_FILE)
    .option('--ssh-config <file>', 'use this instead of ~/.ssh/config')
}

export function sshOf({ sshConfig }: FileOptions, io: Io): SshInit {
  return {
    configFile: sshConfig,
    isInteractive: (io.streams ?? processStreams()).input.isTTY === true,
    env: io.env,
  }
}
