/** Turns collected files into the manifest's tree of server code. */
import { readFileSync, realpathSync, statSync } from 'node:fs'
import { join, relative, resolve, sep } from 'node:path'
import { type CodeTree, type Content, DEPLOY_LIMITS, deployFailed } from '../../../deploy/format/index.ts'
import type { CodeFiles } from './collect.ts'
import { withOptionalLibsql } from './libsql.ts'
import { runnableName } from './transpile.ts'
import { ancestorsOf, isInside } from './workspace.ts'

/** The files keep their places relative to the project, so Node resolves imports as it does here. */
export function treeOf(
  code: CodeFiles,
  add: (data: Buffer) => Content,
  scratch?: readonly string[],
): CodeTree {
  const { entry, files, links, cwd, compiled, traced } = code
  const paths = [...files.keys()].sort()
  const bytes = [...files.values()].reduce((sum, path) => sum + statSync(path).size, 0)
  if (bytes > DEPLOY_LIMITS.codeBytes)
    throw deployFailed('the server code exceeds 512 MiB; name smaller folders in "server" and "include"')
  const project = realpathSync('.')
  const present = new Set(paths.flatMap(ancestorsOf))
  const used = [...links].filter(([, target]) => present.has(target)).sort()
  // The manifest has no name for the root, so that is above the target of every link.
  const writable = scratch && [...scratch.map((path) => resolve(project, path)), ...cachesOf(code)]
  const all = [
    cwd,
    ...paths,
    ...(writable ?? []).map((path) => join(path, '..')),
    ...used.flatMap(([link, target]) => [link, join(target, '..')]),
  ]
  const root = ancestorsOf(project).find((folder) => all.every((path) => isInside(folder, path)))
  if (root === undefined) throw deployFailed("the server code must be on the project's drive")
  const nameOf = (path: string): string => relative(root, path).replaceAll(sep, '/')
  const scope = ancestorsOf(entry)
    .map((folder) => join(folder, 'package.json'))
    .find((path) => files.has(path))
  const read = (path: string): Buffer => {
    const text = compiled.get(path)
    if (text !== undefined) return Buffer.from(text)
    return path === scope && traced.esModules.has(entry)
      ? withoutCommonJsType(readCode(path))
      : readCode(path)
  }
  const fileNameOf = (path: string): string => nameOf(compiled.has(path) ? runnableName(path) : path)
  return {
    entry: fileNameOf(entry),
    ...(root !== cwd && { cwd: nameOf(cwd) }),
    files: Object.fromEntries(paths.map((path) => [fileNameOf(path), add(read(files.get(path) ?? path))])),
    links: Object.fromEntries(used.map((pair) => pair.map(nameOf))),
    ...(writable && { scratch: [...new Set(writable.map(nameOf))] }),
  }
}

/** What frameworks and tools write and can do without. Astro's sessions and Nitro's `.data` are data. */
function cachesOf({ entry, cwd, files, links }: CodeFiles): string[] {
  // Next.js keeps regenerated pages among those of its build.
  const next = join(entry, '../.next')
  const caches = [
    join(cwd, 'node_modules/.cache'),
    ...(files.has(join(next, 'required-server-files.json')) ? [next] : []),
  ]
  return caches.filter((path) => !ancestorsOf(path).some((folder) => links.has(folder)))
}

function readCode(path: string): Buffer {
  return /\.[cm]?js$/.test(path) ? withOptionalLibsql(readFileSync(path)) : readFileSync(path)
}

/** An ES module may be the entry whatever `package.json` says. Without a type, Node detects each file's syntax. */
function withoutCommonJsType(manifest: Buffer): Buffer {
  const { type, ...others } = JSON.parse(manifest.toString().trim())
  return type === 'commonjs' ? Buffer.from(JSON.stringify(others)) : manifest
}
