import { drizzle } from 'drizzle-orm/node-postgres'
import { integer, pgTable, text } from 'drizzle-orm/pg-core'
import { tablesOf } from './tables.js'

export const db = drizzle(process.env.DATABASE_URL)
export const tables = tablesOf(pgTable, integer, text)
export const run = (sql) => db.$client.query(sql)
export const prismaAdapter = async () =>
  new (await import('@prisma/adapter-pg')).PrismaPg({ connectionString: process.env.DATABASE_URL })
