import { z } from 'zod'

const MIB = 1024 * 1024

export const DEPLOY_LIMITS = {
  chunkBytes: MIB,
  files: 20_000,
  bytes: 1024 * MIB,
  serverBytes: 64 * MIB,
  codeFiles: 30_000,
  codeBytes: 512 * MIB,
  manifestBytes: 16 * MIB,
  secretsBytes: 256 * 1024,
  versions: 10,
  schedules: 20,
  processes: 64,
} as const

export const CHUNK_HASHES = z.array(z.string().regex(/^[0-9a-f]{64}$/))

/** A file's size and chunk hashes. All chunks but the last are full-sized. */
export const CONTENT = z.strictObject({ size: z.int().min(0), chunks: CHUNK_HASHES })
export type Content = z.output<typeof CONTENT>
