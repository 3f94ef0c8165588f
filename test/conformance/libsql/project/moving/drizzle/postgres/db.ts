import { drizzle } from 'drizzle-orm/node-postgres'
import * as schema from './schema.ts'

const connection = { connectionString: process.env.POSTGRES_URL, allowExitOnIdle: true }
export const db = drizzle({ connection, schema, casing: 'snake_case' })
