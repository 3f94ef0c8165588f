/** Reads `debros.json`. */
import { existsSync } from 'node:fs'
import { z } from 'zod'
import { errorMessage, isNamespace, parseWrittenJson } from '../../base/index.ts'
import { APP_SETTINGS, deployFailed, parseAs } from '../../deploy/format/index.ts'
import { readGivenText } from '../option-values.ts'

export const PROJECT_FILE = 'debros.json'

const PROJECT = z.strictObject({
  namespace: z.string().refine(isNamespace, 'is not a namespace'),
  url: z.url().optional(),
  files: z.string().optional(),
  server: z.string().optional(),
  migrations: z.string().optional(),
  devPort: z.int().min(1_024).max(65_000).default(5_173),
  ...APP_SETTINGS,
})
export type Project = z.output<typeof PROJECT>

export function readProject(): Project {
  if (!existsSync(PROJECT_FILE))
    throw deployFailed(
      `there is no ${PROJECT_FILE} here. Run this in your project's folder; "debros init" creates one`,
    )
  let document: unknown
  try {
    document = parseWrittenJson(readGivenText(PROJECT_FILE))
  } catch (error) {
    throw deployFailed(`${PROJECT_FILE} is not JSON: ${errorMessage(error)}`)
  }
  return parseAs(PROJECT, PROJECT_FILE, document)
}

/** The ports of the project's own development cluster. `devPort` itself is for the bundler's server. */
export function devPortsOf({
  devPort,
}: Project): Record<'gatewayPort' | 'httpPort' | 'raftPort' | 'p2pPort', number> {
  return { gatewayPort: devPort + 10, httpPort: devPort + 20, raftPort: devPort + 30, p2pPort: devPort + 40 }
}
