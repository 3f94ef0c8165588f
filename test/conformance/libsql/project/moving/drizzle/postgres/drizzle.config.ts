export default {
  dialect: 'postgresql',
  schema: './schema.ts',
  casing: 'snake_case',
  dbCredentials: { url: process.env.POSTGRES_URL },
}
