/** Finds Angular's server. Unlike other frameworks' builds, its folder is named after the project. */
import { posix } from 'node:path'
import { z } from 'zod'
import { DebrosError, errorMessage, parseWrittenJson } from '../../base/index.ts'
import { textOf } from '../option-values.ts'
import type { Framework } from './frameworks.ts'

const FOLDERS = z.object({
  base: z.string(),
  browser: z.string().default('browser'),
  server: z.string().default('server'),
})
const OPTIONS = z.object({
  ssr: z.object({ entry: z.string() }),
  outputMode: z.literal('server').optional(),
  outputPath: z.union([z.string().transform((base) => FOLDERS.parse({ base })), FOLDERS]).optional(),
})
const WITH_SERVER = z.object({ architect: z.object({ build: z.object({ options: OPTIONS }) }) })
const WORKSPACE = z.object({
  projects: z.record(z.string(), WITH_SERVER.optional().catch(undefined)).catch({}),
})

/** Undefined unless a project of `angular.json` builds a server. */
export function findAngular(dir: string): Framework | undefined {
  const [first, ...others] = Object.entries(projectsIn(dir)).filter(([, project]) => project !== undefined)
  if (first === undefined) return undefined
  const [name, project] = first
  const { base, browser, server } =
    project?.architect.build.options.outputPath ?? FOLDERS.parse({ base: `dist/${name}` })
  const choice = `This deploys the project ${name}. For another, change the paths in debros.json`
  return {
    name: 'Angular',
    dependencies: [],
    layout: {
      server: posix.normalize(base),
      entry: `${server}/server.mjs`,
      files: posix.join(base, browser),
    },
    needs: [],
    advice: others.length > 0 ? [choice] : [],
  }
}

function projectsIn(dir: string): z.output<typeof WORKSPACE>['projects'] {
  try {
    return WORKSPACE.parse(parseWrittenJson(textOf(dir, 'angular.json') || '{}')).projects
  } catch (error) {
    throw new DebrosError('INPUT_INVALID', `cannot read angular.json: ${errorMessage(error)}`)
  }
}
