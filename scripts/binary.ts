/**
 * Creates dist/binary/debros: one executable with Node, the programs and everything they need. Nothing is downloaded:
 * it contains the Node that is installed as a package. For another ARCH (x64 or arm64), or on macOS, it creates
 * dist/binary/debros-ARCH for Linux, with a Node from the npm registry. The same commit always results in the same bytes.
 */
import { execFileSync } from 'node:child_process'
import {
  copyFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
// The part of pkg that accepts a given Node. Its command would download one.
import pkg from '@yao-pkg/pkg/lib-es5/sea.js'
import { readTemplate, TEMPLATE_ASSET } from '../src/cli/init/template.ts'
import { PACKAGED } from '../src/cli/machines/layout.ts'
import { writeBuildInfo } from './build-info.ts'
import { bundleForBinary } from './bundle.ts'
import { commitTime } from './commit-time.ts'
import { generateCodecs } from './generate-proto.ts'
import { writeLicenses } from './licenses.ts'
import { withoutSymbols } from './symbols.ts'

const root = fileURLToPath(new URL('..', import.meta.url))
const directory = join(root, 'dist/binary')

/** LevelDB, compiled by its publishers. */
const NATIVE_CODE = { x64: 'linux-x64/classic-level.node', arm64: 'linux-arm64/classic-level.armv8.node' }

type Arch = keyof typeof NATIVE_CODE

async function makeBinary(parts: string, arch: Arch): Promise<string> {
  const assets = join(parts, 'assets')
  await generateCodecs()
  await bundleForBinary(root, parts, assets)
  writeBuildInfo(root, assets)
  writeLicenses(root, assets, { withNode: true })
  writeFileSync(join(assets, TEMPLATE_ASSET), JSON.stringify(readTemplate()))
  for (const path of Object.values(PACKAGED)) copyFileSync(join(root, path), join(assets, basename(path)))
  cpSync(join(root, 'src/sql/builds'), assets, { recursive: true })
  copyFileSync(join(root, 'node_modules/libpg-query/wasm/libpg-query.wasm'), join(assets, 'libpg-query.wasm'))
  const native = join(root, 'node_modules/classic-level/prebuilds', NATIVE_CODE[arch])
  copyFileSync(native, join(assets, 'leveldb.node'))

  const small = join(parts, 'node')
  writeFileSync(small, withoutSymbols(readFileSync(nodeFor(arch, parts))), { mode: 0o755 })
  const output = join(parts, 'debros')
  const seaConfig = {
    // This path becomes part of the executable, so it must always be the same: pkg works in a directory next to it (see
    // TMPDIR).
    main: '../start.cjs',
    disableExperimentalSEAWarning: true,
    useSnapshot: false,
    useCodeCache: false,
    assets: Object.fromEntries(
      readdirSync(assets)
        .sort()
        .map((name) => [name, join(assets, name)]),
    ),
  }
  await quietly(() =>
    pkg.default(join(parts, 'start.cjs'), {
      targets: [{ nodeRange: `node${process.versions.node}`, platform: 'linux', arch, output }],
      nodePath: small,
      // `node` may be for other machines. The Node that runs this script has the same version.
      useLocalNode: true,
      seaConfig,
    }),
  )
  return output
}

function isOwnKind(arch: string): boolean {
  return process.platform === 'linux' && arch === process.arch
}

function nodeFor(arch: Arch, parts: string): string {
  if (isOwnKind(arch)) return join(root, 'node_modules/node/bin/node')
  const name = `node-linux-${arch}@${process.versions.node}`
  const archive = execFileSync('npm', ['pack', '--silent', name], { cwd: parts, encoding: 'utf8' }).trim()
  execFileSync('tar', ['-xzf', archive, 'package/bin/node'], { cwd: parts })
  return join(parts, 'package/bin/node')
}

/** Hides pkg's progress messages, and its warning about missing symbols. */
async function quietly(work: () => Promise<void>): Promise<void> {
  const streams = [process.stdout, process.stderr]
  const writes = streams.map(({ write }) => write)
  let said = ''
  for (const stream of streams) {
    stream.write = (text: string | Uint8Array) => {
      said += text
      return true
    }
  }
  try {
    await work()
  } catch (error) {
    throw new Error(said, { cause: error })
  } finally {
    for (const [i, stream] of streams.entries()) stream.write = writes[i]!
  }
}

async function writeBinary(arch: string): Promise<void> {
  if (!Object.hasOwn(NATIVE_CODE, arch))
    throw new Error(`there is no executable for ${arch}, only for x64 and arm64`)
  const parts = mkdtempSync(join(temporary, 'debros-binary-'))
  process.env.TMPDIR = parts
  try {
    const made = await makeBinary(parts, arch as Arch)
    const file = join(directory, isOwnKind(arch) ? 'debros' : `debros-${arch}`)
    mkdirSync(directory, { recursive: true })
    // Renamed within one file system, because a running program keeps the file from which it was started.
    const aside = `${file}.${process.pid}`
    copyFileSync(made, aside)
    renameSync(aside, file)
    console.log(`${relative(root, file)}: ${Math.round(statSync(file).size / 1e6)} MB`)
  } finally {
    rmSync(parts, { recursive: true, force: true })
  }
}

const temporary = tmpdir()
const time = commitTime(root)
if (time !== undefined) process.env.SOURCE_DATE_EPOCH ??= time
// A Mac's own architecture says nothing about its servers.
const usual = process.platform === 'linux' ? [process.arch] : Object.keys(NATIVE_CODE)
for (const arch of process.env.ARCH ? [process.env.ARCH] : usual) await writeBinary(arch)
