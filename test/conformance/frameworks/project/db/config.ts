import { column, defineDb, defineTable } from 'astro:db'

const authors = defineTable({
  columns: {
    id: column.number({ primaryKey: true }),
    name: column.text(process.env.VERSION === '2' ? { default: 'anonymous' } : {}),
  },
})
const posts = defineTable({
  columns: { title: column.text(), author: column.number({ references: () => authors.columns.id }) },
})

export default defineDb({ tables: { authors, posts } })
