/** Puts server code on disk. It works on one file at a time, because Raft's log shares the thread pool. */
import { lutimes, mkdir, symlink, writeFile } from 'node:fs/promises'
import { dirname, join, relative } from 'node:path'
import type { AppContents } from './contents.ts'
import type { CodeTree } from './format/index.ts'

export async function unpack(
  { files, links, cwd = '' }: CodeTree,
  root: string,
  contents: Pick<AppContents, 'read'>,
  signal: AbortSignal,
  { isExecutable = false } = {},
): Promise<void> {
  const folders = new Set([cwd, ...Object.keys({ ...files, ...links }).map(dirname)])
  for (const folder of folders) await mkdir(join(root, folder), { recursive: true })
  for (const [path, content] of Object.entries(files))
    await writeFile(join(root, path), contents.read(content), {
      flag: 'wx',
      signal,
      mode: isExecutable ? 0o777 : 0o666,
    })
  // Last, so that nothing is written through one.
  for (const [path, target] of Object.entries(links))
    await symlink(relative(dirname(join(root, path)), join(root, target)) || '.', join(root, path))
}

/** Keeps cleaners of `/tmp`, which go by age, from deleting modules that the code has yet to import. */
export async function touch({ files, links }: CodeTree, root: string): Promise<void> {
  const now = new Date()
  for (const path of Object.keys({ ...files, ...links }))
    await lutimes(join(root, path), now, now).catch(() => {}) // the code may delete its own files
}
