import type { Command } from 'commander'
import type { BuildInfo } from './build-info.ts'
import type { Io } from './io.ts'

/** What a command needs to register itself. */
export interface CommandContext {
  readonly program: Command
  readonly io: Io
  readonly build: BuildInfo
  /** Call this with the exit code if it is not 0. */
  readonly finish: (code: number) => void
  /** Adds the client connection options to a command, unless the program defines them globally. */
  readonly clientOptions: (command: Command) => Command
  /** Runs another command line in this process, and returns its exit code. */
  readonly run: (args: readonly string[], io: Io) => Promise<number>
}
