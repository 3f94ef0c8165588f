import { drizzle } from 'drizzle-orm/libsql'
import * as schema from './schema.ts'

const { TURSO_DATABASE_URL: url, TURSO_AUTH_TOKEN: authToken } = process.env
export const db = drizzle({ connection: { url, authToken }, schema, casing: 'snake_case' })
