export default { dialect: 'turso', schema: './schema.ts', casing: 'snake_case' }
