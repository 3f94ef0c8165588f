import { authors, db, posts } from 'astro:db'

export default async function seed() {
  await db.insert(authors).values({ id: 1, name: 'Ada' })
  await db.insert(posts).values({ title: 'Notes', author: 1 })
}
