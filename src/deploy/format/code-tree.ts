/** Server code with all that it imports, which a node unpacks into a process's folder. */
import { dirname } from 'node:path/posix'
import { z } from 'zod'
import { CONTENT, DEPLOY_LIMITS } from './content.ts'

/** Relative to the tree's root, which it cannot leave. */
const PATH = z
  .string()
  .max(2_000)
  .refine(
    (path) => path.split('/').every((name) => !/^\.{0,2}$|[\\\0]/.test(name)),
    'must be a normalized relative path',
  )

export const CODE_TREE = z
  .strictObject({
    entry: PATH,
    /** The entry's command-line arguments. */
    args: z.array(z.string().max(2_000)).max(100).optional(),
    /** The port that the public server names, if it ignores PORT. */
    port: z.int().min(1).max(65_535).optional(),
    /** The working directory, if it is not the root. */
    cwd: PATH.optional(),
    files: z.record(PATH, CONTENT),
    /** Symlinks. Their targets are relative to the root, too. */
    links: z.record(PATH, PATH),
    /** The only paths that the code may write to. Without this field, it may write anywhere in the tree. */
    scratch: z.array(PATH).max(100).optional(),
  })
  .superRefine(({ entry, files, links, scratch = [] }, context) => {
    const paths = new Set([...Object.keys(files), ...Object.keys(links)])
    if (paths.size > DEPLOY_LIMITS.codeFiles) context.addIssue(`has over ${DEPLOY_LIMITS.codeFiles} files`)
    if (Object.values(files).reduce((sum, { size }) => sum + size, 0) > DEPLOY_LIMITS.codeBytes)
      context.addIssue('exceeds 512 MiB')
    if (!Object.hasOwn(files, entry)) context.addIssue(`lacks its entry, ${entry}`)
    for (const path of scratch) if (Object.hasOwn(links, path)) context.addIssue(`has ${path} as a symlink`)
    for (const path of [...paths, ...scratch])
      for (let parent = dirname(path); parent !== dirname(parent); parent = dirname(parent))
        if (paths.has(parent)) return context.addIssue(`has ${path}, but ${parent} is not a folder`)
  })
export type CodeTree = z.output<typeof CODE_TREE>
