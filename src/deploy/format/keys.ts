/** The keys and credentials that deployments derive from the cluster secret. */
import { type Credentials, isSameDigest } from '../../api/access/index.ts'
import { deriveKey } from '../../base/system/index.ts'

export function deployKeyOf(secret: string, app: string, generation: number): string {
  return `dk_${generation}_${deriveKey(secret, 'key', app, generation).toString('hex')}`
}

/** The generation of a deploy key, or undefined if it is not a key of this app. Does not check for revocation. */
export function generationOf(secret: string, app: string, key: string): number | undefined {
  const generation = Number(/^dk_(\d{1,9})_/.exec(key)?.[1] ?? 0)
  const isValid = isSameDigest(Buffer.from(key), Buffer.from(deployKeyOf(secret, app, generation)))
  return isValid ? generation : undefined
}

/** The default operator of a node that has no credentials file. It is the same on all nodes. */
export function operatorOf(secret: string): Credentials {
  return { username: 'operator', password: deriveKey(secret, 'operator').toString('hex') }
}

/** The default user for Prometheus on such a node. */
export function metricsUserOf(secret: string): Credentials {
  return { username: 'metrics', password: deriveKey(secret, 'metrics').toString('hex') }
}
