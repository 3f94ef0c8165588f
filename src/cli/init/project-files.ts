/** Gives a new project its own namespace and development ports. */
import { globSync, readFileSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { crc32 } from 'node:zlib'
import { DEFAULT_NAMESPACE } from '../../base/index.ts'
import { isFree } from '../dev/dev-plan.ts'
import { readTemplate } from './template.ts'

/**
 * The port blocks from which a project gets its development ports: above the ports that browsers block, and below the
 * ephemeral range.
 */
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

/**
 * Derives a namespace name from the directory name. The project's login provider gets the same name, so it must also
 * meet the stricter rules for provider names.
 */
export async function namespaceOf(dir: string): Promise<string> {
  const { isProviderName } = await import('../../auth/index.ts')
  const words = basename(dir).normalize('NFKD').replace(/\p{M}/gu, '').toLowerCase().match(/\w+/g) ?? ['app']
  const name = words.join('-').slice(0, 32)
  return isProviderName(name) && name !== DEFAULT_NAMESPACE ? name : `app-${name}`.slice(0, 32)
}

/**
 * Picks a block of development ports. The search starts at a hash of the path, and skips ports used by running
 * processes or sibling projects.
 */
export async function devPortOf(dir: string): Promise<number> {
  const { first, size, count } = PORT_BLOCKS
  const cwd = dirname(dir)
  const taken = globSync('*/debros.json', { cwd }).map((path) => devPortIn(join(cwd, path)))
  for (let i = 0; i < count; i++) {
    const port = first + ((crc32(dir) + i) % count) * size
    if (taken.some((other) => Math.abs(other - port) < size)) continue
    const free = await Promise.all(Array.from({ length: size }, (_, offset) => isFree(port + offset)))
    if (free.every(Boolean)) return port
  }
  return first // no free block; `debros dev` will report the conflict
}

function devPortIn(file: string): number {
  try {
    return Number(JSON.parse(readFileSync(file, 'utf8')).devPort)
  } catch {
    return Number.NaN // ignore a sibling project's broken file
  }
}
