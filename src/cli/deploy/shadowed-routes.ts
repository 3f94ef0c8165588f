/** Finds routes of an app's source code that would never get a request, because the gateway has their paths. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { isGatewayPath, isReserved } from '../../deploy/format/index.ts'
import { PROJECT_FILE } from './project.ts'

const ROUTE =
  /\b(?:app|server|fastify)\.(?:get|post|put|patch|delete|all|use|route)\(\s*['"`](\/[\w-]+(?:\/[\w-]+|(?!\/[\w-])))(?=[/'"`])/g

/** Says what to add to `routes`, if anything. It is only advice, because it reads the code as text. */
export function shadowedRoutesAdvice(dir: string, routes: readonly string[]): string[] {
  const named = globSync('{*,src/*}.{js,mjs,cjs,ts}', { cwd: dir }).flatMap((file) =>
    [...codeIn(join(dir, file)).matchAll(ROUTE)].map(([, path = '']) => path),
  )
  // A listed route below the path shows that the user has chosen which of its parts the app gets.
  const isListed = (path: string): boolean => routes.some((route) => route.startsWith(`${path}/`))
  const shadowed = [...new Set(named)].filter(
    (path) =>
      isReserved(path) && !isListed(path) && isGatewayPath(path, routes) && !isGatewayPath(path, [path]),
  )
  if (shadowed.length === 0) return []
  return [
    `The gateway gets ${shadowed.join(', ')}, unless ${PROJECT_FILE} has "routes": ["${[...routes, ...shadowed].join('", "')}"]`,
  ]
}

function codeIn(file: string): string {
  try {
    return readFileSync(file, 'utf8').replaceAll(/^\s*\/\/.*/gm, '')
  } catch {
    return '' // such as a folder named like a script, which must not stop a deployment
  }
}
