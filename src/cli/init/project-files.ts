/** Gives a new project its own namespace and development ports. */
import { globSync, readFileSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { crc32 } from 'node:zlib'
import { DEFAULT_NAMESPACE } from '../../base/index.ts'
import { isFree } from '../dev/dev-plan.ts'
import { readTemplate } from './template.ts'

/** Above the ports that browsers block, and below the ephemeral ones. */
const PORT_BLOCKS = { first: 11_000, size: 50, count: 400 }

export async function projectFiles(dir: string): Promise<[path: string, text: string][]> {
  const [namespace, devPort] = await Promise.all([namespaceOf(resolve(dir)), devPortOf(resolve(dir))])
  return readTemplate().map(([path, text]) => [
    path,
    path === 'debros.json' || path === 'package.json'
      ? text.replace('"board"', `"${namespace}"`).replace(/(?<="devPort": )\d+/, `${devPort}`)
      : text,
  ])
}

/** The namespace also names the login provider, whose grammar is stricter. */
async function namespaceOf(dir: string): Promise<string> {
  const { isProviderName } = await import('../../auth/index.ts')
  const words = basename(dir).normalize('NFKD').replace(/\p{M}/gu, '').toLowerCase().match(/\w+/g) ?? ['app']
  const name = words.join('-').slice(0, 32)
  return isProviderName(name) && name !== DEFAULT_NAMESPACE ? name : `app-${name}`.slice(0, 32)
}

/** Starts from a hash of the path, and skips the ports of running programs and of neighbouring projects. */
async function devPortOf(dir: string): Promise<number> {
  const { first, size, count } = PORT_BLOCKS
  const cwd = dirname(dir)
  const taken = globSync('*/debros.json', { cwd }).map((path) => devPortIn(join(cwd, path)))
  for (let i = 0; i < count; i++) {
    const port = first + ((crc32(dir) + i) % count) * size
    if (taken.some((other) => Math.abs(other - port) < size)) continue
    const free = await Promise.all(Array.from({ length: size }, (_, offset) => isFree(port + offset)))
    if (free.every(Boolean)) return port
  }
  return first // `debros dev` names the ports that are in use
}

function devPortIn(file: string): number {
  try {
    return Number(JSON.parse(readFileSync(file, 'utf8')).devPort)
  } catch {
    return Number.NaN // another project's broken file must not stop this one
  }
}
