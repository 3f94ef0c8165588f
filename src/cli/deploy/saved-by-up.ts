/** What `debros cluster up` leaves in a project's folder for `debros deploy`. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { parseDocument } from 'yaml'
import { parseAppSite } from '../../node/config/index.ts'
import { readGivenText } from '../option-values.ts'

const CLUSTER_FILE = 'cluster.yaml'
export const SECRETS_FOLDER = '.debros'

export function deployKeyFile(app: string, folder = SECRETS_FOLDER): string {
  return join(folder, `${app}.deploy-key`)
}

/** The URL of an app, if this folder's cluster hosts it. A file of that name may also belong to another tool. */
export function urlInClusterFile(namespace: string): string | undefined {
  if (!existsSync(CLUSTER_FILE)) return undefined
  const apps: unknown = parseDocument(readGivenText(CLUSTER_FILE)).toJS()?.apps
  const sites = Array.isArray(apps) ? apps.map((app) => parseAppSite(String(app))) : []
  return sites.find((site) => site?.namespace === namespace)?.url
}
