/** The settings of a namespace, which PRAGMAs store in the header of its database: see sqlite/libsql/settings.c. */
import { DEFAULT_NAMESPACE, isNamespace } from '../../base/index.ts'
import type { VfsFile } from '../pages/block-file.ts'
import { STORED_SETTINGS, type StoredSetting } from '../portable/index.ts'

const FIRST_OFFSET = 72
const word = new Uint8Array(4)

/** Whether the setting was on at the last commit. Only meaningful from feature level 6 on. */
export function hasStoredSetting(file: Pick<VfsFile, 'read'>, name: StoredSetting): boolean {
  const offset = FIRST_OFFSET + word.length * STORED_SETTINGS.indexOf(name)
  return file.read(word, offset) === word.length && word.some((byte) => byte !== 0)
}

/**
 * Whether the first write to the namespace's database turns `debros_foreign_keys` on, from feature level 9 on. The
 * default namespace keeps rqlite's behaviour, and the system databases, whose names are not valid ones, keep theirs.
 */
export function startsWithKeys(namespace: string): boolean {
  return namespace !== DEFAULT_NAMESPACE && isNamespace(namespace)
}
