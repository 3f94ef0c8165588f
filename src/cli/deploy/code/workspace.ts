/** Decides which of the developer's files may be uploaded as server code. All paths are absolute. */
import { existsSync, readFileSync, realpathSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, relative, sep } from 'node:path'
import { CLUSTER_SECRET_FILE_NAME } from '../../../api/access/index.ts'

const PRIVATE_NAME = /^(?:\.env(?:rc|[._-].*)?|\.dev\.vars|\.git|\.npmrc|\.ssh|cluster\.secret(?:\..*)?)$/
/** Only in the project's own folder: packages and builds may need such files. */
const PRIVATE_EXTENSION = /\.(?:env|key|pem|p12|pfx|(?:db|sqlite3?)(?:-wal|-shm)?)$/

export class Workspace {
  readonly project = realpathSync('.')
  /** The monorepo's folder, or else the project's. */
  readonly #root = ancestorsOf(this.project).find(isMonorepo) ?? this.project
  readonly #named: readonly string[]
  /** What was withheld, to tell the user. */
  readonly leftOut = new Set<string>()

  /** `named` are the paths in `debros.json`, which are no accident. */
  constructor(named: readonly string[]) {
    this.#named = named
  }

  contains(path: string): boolean {
    return [this.#root, ...this.#named].some((folder) => isInside(folder, path))
  }

  /** Whether the path may hold secrets, or lies in a folder that may. */
  withholds(path: string): boolean {
    for (const at of ancestorsOf(path)) {
      if (isInside(at, this.project)) return false
      const isNamed = this.#named.includes(at)
      const isNodeData = existsSync(join(at, CLUSTER_SECRET_FILE_NAME))
      if (isNodeData || (!isNamed && this.#hasPrivateName(at))) {
        if (existsSync(at)) this.leftOut.add(at)
        return true
      }
      if (isNamed) return false
    }
    return false
  }

  #hasPrivateName(path: string): boolean {
    const name = basename(path)
    if (PRIVATE_NAME.test(name) || path === join(this.project, 'data')) return true
    if (dirname(path) === this.project && PRIVATE_EXTENSION.test(name)) return true
    // The project's hidden folders belong to tools, unless the build is in them.
    const isHidden = /^\.(?!well-known$)/.test(name) && isInside(dirname(path), this.project)
    return isHidden && !this.#named.some((named) => isInside(path, named))
  }
}

export function isMonorepo(folder: string): boolean {
  const manifest = join(folder, 'package.json')
  if (existsSync(join(folder, 'pnpm-workspace.yaml'))) return true
  return existsSync(manifest) && /"workspaces"\s*:/.test(readFileSync(manifest, 'utf8'))
}

/** The path itself, and then each folder above it. */
export function ancestorsOf(path: string): string[] {
  return dirname(path) === path ? [path] : [path, ...ancestorsOf(dirname(path))]
}

/** Also true for the folder itself. */
export function isInside(folder: string, path: string): boolean {
  const way = relative(folder, path)
  return way.split(sep)[0] !== '..' && !isAbsolute(way)
}

export function isInstalled(path: string): boolean {
  return path.split(sep).includes('node_modules')
}
