import { createClient } from '@libsql/client'
import { connection } from './connection.ts'

const tx = await createClient(connection).transaction('write')
await tx.execute("INSERT INTO users (name) VALUES ('before')")
process.kill(Number(process.argv[2]), 'SIGKILL')
await tx.execute("INSERT INTO users (name) VALUES ('after')")
await tx.commit()
