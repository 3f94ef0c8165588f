/** Compares native modules with the nodes' platforms. A mismatch is only a warning, because many are optional. */
import { readFileSync } from 'node:fs'
import { relative, sep } from 'node:path'
import type { NodePlatform } from '../../../deploy/format/index.ts'

const ELF_MACHINES: Readonly<Record<string, number>> = { x64: 62, arm64: 183 }
const MACH_O_CPUS: Readonly<Record<string, number>> = { x64: 0x100_0007, arm64: 0x100_000c }

export function nativeWarnings(modules: readonly string[], platforms: readonly NodePlatform[]): string[] {
  const packages = Map.groupBy(modules, packageNameOf)
  packages.delete('@libsql') // see libsql.ts
  const warnings = [...packages].flatMap(([name, files]) =>
    platforms
      .filter((platform) => !files.some((file) => fits(readFileSync(file), platform)))
      .map(({ os, cpu, libc, version }) => {
        const flags = `--os=${os} --cpu=${cpu}${libc ? ` --libc=${libc}` : ''}`
        const optional = name === '@img/sharp' ? ' Next.js needs it only to optimize images.' : ''
        return (
          `Warning: the native module of ${name} does not fit nodes on ${os} ${cpu} with Node ${version}.${optional} ` +
          `Get the right one with "npm install ${flags}", or install and build on such a machine.`
        )
      }),
  )
  return [...new Set(warnings)]
}

/** Without the platform, so that `@img/sharp-linux-x64` makes up for `@img/sharp-darwin-arm64`. */
function packageNameOf(file: string): string {
  const [, name] = /.*\/node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(file.replaceAll(sep, '/')) ?? []
  return (name ?? relative('.', file)).replace(/[-/.](?:linux|darwin|win32).*/, '')
}

function fits(binary: Buffer, { os, cpu, libc, abi }: NodePlatform): boolean {
  if (binary.length < 20) return false
  const text = binary.toString('latin1')
  // Modules for Node-API lack this symbol, and work with any version.
  const [, needed = abi] = /node_register_module_v(\d+)/.exec(text) ?? []
  if (needed !== abi) return false
  if (os === 'win32') return text.startsWith('MZ')
  if (os === 'darwin')
    return text.startsWith('\xca\xfe\xba\xbe') || binary.readUInt32LE(4) === MACH_O_CPUS[cpu]
  const otherLibc = libc === 'musl' ? /\0libc\.so\.6\0/ : /\0libc\.(?:musl-|so\0)/
  return text.startsWith('\x7fELF') && binary.readUInt16LE(18) === ELF_MACHINES[cpu] && !otherLibc.test(text)
}
