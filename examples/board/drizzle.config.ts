import { defineConfig } from 'drizzle-kit'

export default defineConfig({
  dialect: 'sqlite',
  schema: ['src/schema.ts', 'server/auth-schema.ts'],
  out: 'migrations',
})
