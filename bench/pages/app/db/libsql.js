import { drizzle } from 'drizzle-orm/libsql'
import { integer, sqliteTable, text } from 'drizzle-orm/sqlite-core'
import { tablesOf } from './tables.js'

export const db = drizzle(process.env.DATABASE_URL)
export const tables = tablesOf(sqliteTable, integer, text)
export const run = (sql) => db.$client.executeMultiple(sql)
export const prismaAdapter = async () =>
  new (await import('@prisma/adapter-libsql')).PrismaLibSql({ url: process.env.DATABASE_URL })
