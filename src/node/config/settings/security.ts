/** Settings for compatibility with other programs' config files. The `http` settings are the native equivalents. */
import * as s from '../schemas.ts'
import type { SettingDefinition } from './setting.ts'

export const SECURITY_SETTINGS = {
  'security.enable_tls': {
    schema: s.flag(),
    kind: 'boolean',
    fallback: false,
    group: 'HTTP API',
    help: 'Serve HTTPS with security.certificate_file and security.private_key_file; an alternative to http.tls_cert_file',
    env: ['ENABLE_TLS'],
  },
  'security.private_key_file': {
    schema: s.text(),
    kind: 'path',
    fallback: '',
    group: 'HTTP API',
    help: 'Private key for HTTPS',
    env: ['PRIVATE_KEY_FILE'],
  },
  'security.certificate_file': {
    schema: s.text(),
    kind: 'path',
    fallback: '',
    group: 'HTTP API',
    help: 'Certificate for HTTPS',
    env: ['CERT_FILE'],
  },
  'security.auth_enabled': {
    schema: s.flag(),
    kind: 'boolean',
    fallback: false,
    group: 'HTTP API',
    help: 'Require credentials. Needs http.auth_file, which already implies this setting',
    env: ['AUTH_ENABLED'],
  },
} as const satisfies Record<string, SettingDefinition>
