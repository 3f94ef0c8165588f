/** Writes, reads and subscribes. Throws if a result is wrong. */
export async function exercise(client) {
  const database = client.database()
  await database.query('CREATE TABLE notes (id TEXT PRIMARY KEY, text)')
  const feed = await database.live('SELECT id FROM notes')
  const text = 'tea '.repeat(250_000) // more than the send buffer holds
  await database.query('INSERT INTO notes VALUES (?, ?)', ['online', text])
  let isSeen = false
  for await (const event of feed) {
    isSeen = JSON.stringify(event).includes('online')
    if (isSeen) break
  }
  check('live', isSeen)
  check('query', JSON.stringify((await database.query('SELECT text FROM notes')).rows).includes(text))
  await client.storage().put('drink', 'tea')
  check('storage', await client.storage().exists('drink'))
}

export function check(what, isRight) {
  if (!isRight) throw new Error(`wrong result: ${what}`)
}
