/** The settings that a restart must not lose, and the setting that lets go of them. See `../required-settings.ts`. */
import { z } from 'zod'
import * as s from '../schemas.ts'
import type { SettingDefinition } from './setting.ts'

/** Without one of these, a node would still serve its callers, but admit or reveal more, or save less. */
export const REQUIRED_ONCE_SET = [
  'http.auth_file',
  'http.tls_verify_client',
  'http.tls_verify_common_name',
  'cluster.tls_verify_common_name',
  'node.socks_proxy',
  'database.auto_backup_file',
  'database.backup_interval',
  'database.backup_keep',
  'database.archive_keep',
  'database.archive_disk',
] as const

export const DROP_SETTINGS = {
  'node.drop_settings': {
    schema: z.array(s.choice(REQUIRED_ONCE_SET), { error: 'must be a list' }),
    kind: 'list',
    fallback: [],
    group: 'Node',
    help: 'Settings that the last start had, and that may now be missing, such as database.auto_backup_file. A node does not start if it loses a setting that protects its data',
    value: 'settings',
    flag: 'drop-settings',
    env: ['DEBROS_DROP_SETTINGS'],
  },
} as const satisfies Record<string, SettingDefinition>
