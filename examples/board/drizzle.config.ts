import { defineConfig } from 'drizzle-kit'

export default defineConfig({
  dialect: 'sqlite',
  schema: ['src/schema.ts', 'server/*-schema.ts'],
  out: 'migrations',
})
