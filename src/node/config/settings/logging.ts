/** Logging settings. */
import * as s from '../schemas.ts'
import type { SettingDefinition } from './setting.ts'

export const LOGGING_SETTINGS = {
  'logging.level': {
    schema: s.choice(['debug', 'info', 'warn', 'error']),
    kind: 'choice',
    fallback: 'info',
    fills: 'logging.level',
    group: 'Logging',
    help: 'Minimum log level: debug, info, warn or error',
    value: 'level',
    flag: 'log-level',
    env: ['LOG_LEVEL'],
  },
  'logging.file': {
    schema: s.textOrNone(),
    kind: 'path',
    fallback: '',
    fills: 'logging.file',
    group: 'Logging',
    help: 'Log file. Default: standard output',
    value: 'file',
    flag: 'log-file',
    env: ['LOG_OUTPUT_FILE'],
    aliases: ['logging.output_file'],
  },
  'logging.format': {
    schema: s.choice(['console', 'json']),
    kind: 'choice',
    fallback: 'console',
    fills: 'logging.format',
    group: 'Logging',
    help: 'console (human-readable) or json',
    value: 'format',
    flag: 'log-format',
    env: ['LOG_FORMAT'],
  },
  'logging.slow_statements': {
    schema: s.durationMs(0),
    kind: 'text',
    fallback: '0s',
    fills: 'node.slowStatementMs',
    group: 'Logging',
    help: 'Log SQL that takes at least this long, without its values; 0 disables',
    value: 'duration',
    flag: 'log-slow-statements',
    env: ['DEBROS_LOG_SLOW_STATEMENTS'],
  },
} as const satisfies Record<string, SettingDefinition>
