/**
 * Puts server code on disk. It works on one file at a time, because Raft's log shares the thread pool.
 *
 * A tree with `scratch` is read-only elsewhere, so that a write fails instead of vanishing at the next restart. Node's
 * permissions do not bind native modules, so the files get modes that say the same.
 */
import { chmod, lutimes, mkdir, symlink, writeFile } from 'node:fs/promises'
import { dirname, join, relative } from 'node:path'
import type { AppContents } from './contents.ts'
import type { CodeTree } from './format/index.ts'

export const READ_ONLY_FOLDER = 0o555

export async function unpack(
  tree: CodeTree,
  root: string,
  contents: Pick<AppContents, 'read'>,
  signal: AbortSignal,
  { isExecutable = false } = {},
): Promise<void> {
  const folders = foldersOf(tree)
  for (const folder of folders) await mkdir(join(root, folder), { recursive: true })
  for (const [path, content] of Object.entries(tree.files))
    await writeFile(join(root, path), contents.read(content), {
      flag: 'wx',
      signal,
      mode: (isExecutable ? 0o555 : 0o444) | (isWritable(tree, path) ? 0o222 : 0),
    })
  // Last, so that nothing is written through one.
  for (const [path, target] of Object.entries(tree.links))
    await symlink(relative(dirname(join(root, path)), join(root, target)) || '.', join(root, path))
  for (const folder of folders)
    if (!isWritable(tree, folder)) await chmod(join(root, folder), READ_ONLY_FOLDER)
}

/** Includes the root, as `.`. */
function foldersOf({ files, links, cwd = '.', scratch = [] }: CodeTree): Set<string> {
  const own = scratch.filter((path) => !Object.hasOwn(files, path))
  const folders = new Set([cwd, ...own, ...Object.keys({ ...files, ...links }).map(dirname)])
  for (const folder of folders) folders.add(dirname(folder))
  return folders
}

function isWritable({ scratch }: CodeTree, path: string): boolean {
  return scratch?.some((one) => `${path}/`.startsWith(`${one}/`)) ?? true
}

/** Keeps cleaners of `/tmp`, which go by age, from deleting modules that the code has yet to import. */
export async function touch({ files, links, scratch = [] }: CodeTree, root: string): Promise<void> {
  const now = new Date()
  for (const path of [...Object.keys({ ...files, ...links }), ...scratch])
    await lutimes(join(root, path), now, now).catch(() => {}) // the code may delete its own files
}
