/** Finds the Linux executable for a machine. */
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { isSingleExecutable } from '../../base/index.ts'
import { packageRoot } from '../init/template.ts'
import { readGivenFile } from '../option-values.ts'
import { invalidFile, upRefused } from './errors.ts'

interface Executable {
  readonly path: string
  /** As `uname -m` prints it. */
  readonly arch: string | undefined
  readonly sha256: string
}

/** The values of `e_machine` in an ELF header. */
const ARCHITECTURES: Readonly<Record<number, string>> = { 62: 'x86_64', 183: 'aarch64' }
const E_MACHINE = 18
/** The names that `make binary` gives. */
const NAMES = ['debros', 'debros-x64', 'debros-arm64']

export class Executables {
  readonly #given: readonly string[]
  #all: readonly Executable[] | undefined

  /** `given` replaces the search for this program, or the checkout's build. */
  constructor(given: readonly string[]) {
    this.#given = given
  }

  find(arch: string): Executable | undefined {
    this.#all ??=
      this.#given.length > 0
        ? this.#given.map(readGiven)
        : candidates().map((path) => describe(path, readFileSync(path)))
    return this.#all.find((one) => one.arch === arch)
  }

  require(arch: string): Executable {
    const found = this.find(arch)
    if (found !== undefined) return found
    const make = `ARCH=${arch === 'aarch64' ? 'arm64' : 'x64'} make binary`
    throw upRefused(
      `there is no executable for Linux on ${arch}. In a checkout of debros, run "${make}", and name the file with --executable.`,
    )
  }
}

function candidates(): string[] {
  const isSelf = isSingleExecutable()
  const folder = isSelf ? dirname(process.execPath) : join(packageRoot(), 'dist/binary')
  return [
    ...new Set([...(isSelf ? [process.execPath] : []), ...NAMES.map((name) => join(folder, name))]),
  ].filter(existsSync)
}

function readGiven(path: string): Executable {
  const executable = describe(path, readGivenFile(path))
  if (executable.arch === undefined)
    throw invalidFile(`${path} is not an executable for Linux on x86_64 or aarch64`)
  return executable
}

function describe(path: string, bytes: Buffer): Executable {
  const isElf = bytes.length > E_MACHINE + 2 && bytes.toString('latin1', 0, 4) === '\x7fELF'
  const arch = isElf ? ARCHITECTURES[bytes.readUInt16LE(E_MACHINE)] : undefined
  return { path, arch, sha256: createHash('sha256').update(bytes).digest('hex') }
}
