/**
 * The app's account at a CA. All CAs share the key in `acme account` until the cluster secret is
 * rotated. That key may have leaked with the secret, so each rotation leads to a new one per CA, in `acme account CA`.
 */
import { generateKeyPairSync } from 'node:crypto'
import type { RunningApp } from '../running-app.ts'
import { recordWriter } from './stored.ts'

export function newKey(): string {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  return privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
}

/** The fingerprint of the cluster secret, unless that is still the first. */
export async function latestRotation({ node }: RunningApp): Promise<string | undefined> {
  const fingerprint = await node.deployments.fingerprint()
  return fingerprint?.isRotated ? fingerprint.value : undefined
}

export async function accountKey(
  app: RunningApp,
  directoryUrl: string,
  deactivate: (key: string) => Promise<void>,
): Promise<string> {
  const { records } = app
  const name = `acme account ${directoryUrl}`
  const own = records.get<{ key: string; rotation: string }>(name).value
  const old = own?.key ?? records.get<string>('acme account').value
  const [saveOwn, saveShared] = [recordWriter(records, name), recordWriter(records, 'acme account')]
  const rotation = await latestRotation(app) // after the records, so that a newer key is not taken for an old one
  if (old !== undefined && own?.rotation === rotation) return old
  // The old key stays stored until it is useless, so the attempt after a crash repeats this.
  if (old !== undefined) await deactivate(old)
  const key = newKey()
  await (rotation === undefined ? saveShared(key) : saveOwn({ key, rotation }))
  return key
}
