/** Finds the files that a project publishes. */
import { existsSync, readdirSync, realpathSync, statSync } from 'node:fs'
import { join, posix, relative } from 'node:path'
import { deployFailed } from '../../deploy/format/index.ts'
import { PROJECT_FILE, type Project, publicFoldersOf } from './project.ts'

export interface PublicFile {
  /** In the URL. */
  readonly path: string
  readonly file: string
  readonly size: number
}

/** By path. If two folders have the same path, the first wins. */
export function publicFilesOf(project: Project): Map<string, PublicFile> {
  const { files, server, scheduler } = project
  const mounts = publicFoldersOf(project)
  // A framework's build omits the folders that it has no files for.
  const mayLackFiles = server !== undefined && (typeof files !== 'string' || isFolder(server))
  const found = new Map<string, PublicFile>()
  for (const { prefix, folder: root } of mounts) {
    if (mayLackFiles && statSync(root, { throwIfNoEntry: false }) === undefined) continue
    if (!isFolder(root)) throw deployFailed(`${root} is not a folder; build the app first`)
    const exposed = [PROJECT_FILE, server, scheduler].find((path) => path && isPublic(root, path))
    if (exposed)
      throw deployFailed(`"files" would publish ${exposed}; give the static files a folder of their own`)
    for (const one of publicFilesIn(root, root, prefix)) if (!found.has(one.path)) found.set(one.path, one)
  }
  if (mounts[0] && found.size === 0 && !mayLackFiles)
    throw deployFailed(`${mounts[0].folder} is empty; build the app first`)
  return found
}

function isFolder(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true
}

/** Whether the file may be published. False for dotfiles, and for symlinks that point outside the folder. */
function isPublic(root: string, file: string): boolean {
  return existsSync(file) && !relative(realpathSync(root), realpathSync(file)).split(/[/\\]/).some(isHidden)
}

function isHidden(name: string): boolean {
  return name.startsWith('.') && name !== '.well-known'
}

function publicFilesIn(root: string, folder: string, prefix: string): PublicFile[] {
  return readdirSync(folder)
    .sort()
    .flatMap((name) => {
      if (isHidden(name)) return []
      const [path, file] = [posix.join(prefix, name), join(folder, name)]
      if (!isPublic(root, file))
        throw deployFailed(`${file} is a symlink whose target is missing, hidden or outside ${root}`)
      const stats = statSync(file)
      if (stats.isDirectory()) return publicFilesIn(root, file, path)
      return stats.isFile() ? { path, file, size: stats.size } : []
    })
}
