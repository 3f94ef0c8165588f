/** What `debros cluster up` leaves in a project's folder for `debros deploy`. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { parseDocument } from 'yaml'
import { parseAppSite } from '../../node/config/index.ts'
import { CLUSTER_FILE } from '../connect/tunnel.ts'
import { readGivenText } from '../option-values.ts'

export const SECRETS_FOLDER = '.debros'

export function deployKeyFile(app: string, folder = SECRETS_FOLDER): string {
  return join(folder, `${app}.deploy-key`)
}

/** The origins of an app in this folder's cluster, the primary one first. The file may also belong to another tool. */
export function originsInClusterFile(namespace: string): string[] {
  if (!existsSync(CLUSTER_FILE)) return []
  const apps: unknown = parseDocument(readGivenText(CLUSTER_FILE)).toJS()?.apps
  const sites = Array.isArray(apps) ? apps.map((app) => parseAppSite(String(app))) : []
  return sites.flatMap((site) => (site?.namespace === namespace ? site.url : []))
}
