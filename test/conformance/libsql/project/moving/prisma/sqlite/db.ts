import './raw-code.ts'
import { PrismaLibSql } from '@prisma/adapter-libsql'
import { PrismaClient } from './generated/client.ts'

const {
  TURSO_DATABASE_URL: url,
  TURSO_AUTH_TOKEN: authToken,
  TIMESTAMP_FORMAT: timestampFormat,
} = process.env
export const db = new PrismaClient({
  adapter: new PrismaLibSql({ url, authToken, intMode: 'bigint' }, { timestampFormat }),
})
