/** A React app in StrictMode that passes everything inline, and records each of its renders. */
import { eq } from 'drizzle-orm'
import { createElement, StrictMode } from 'react'
import { flushSync } from 'react-dom'
import { createRoot } from 'react-dom/client'
import { drizzle } from '../../src/client/drizzle/index.ts'
import { newClient, sql } from '../../src/client/index.ts'
import { useFile, useLive, useReplica, useSyncStatus } from '../../src/client/react/index.ts'
import { tasks } from '../fixtures/drizzle-schema.ts'

const root = createRoot(document.body)
const app = {
  tasks,
  client: undefined,
  db: undefined,
  renders: [],
  opened: [],
  connect(config) {
    app.client = newClient({ appName: 'default', ...config })
    const open = app.client.replica.bind(app.client)
    app.client.replica = (options) => {
      app.opened.push(open(options))
      return app.opened.at(-1)
    }
  },
  show(props) {
    flushSync(() =>
      root.render(props && createElement(StrictMode, {}, createElement(props.table ? Remote : Local, props))),
    )
  },
}

function Local({ owner, team, tables = ['tasks'], photo, version }) {
  const { replica, error } = useReplica(app.client, {
    owner,
    tables: [...tables],
    worker: '/worker.js',
    onStatus() {},
  })
  app.db = replica && drizzle(replica)
  const { rows, isLoading } = useLive(app.db?.select().from(tasks).where(eq(tasks.teamId, team)))
  const file = useFile(replica, photo && { table: 'tasks', column: 'photo', key: photo, version })
  app.renders.push({
    owner,
    team,
    rows,
    isLoading,
    photo,
    file,
    status: useSyncStatus(replica),
    code: error?.code,
  })
  return rows.map(({ name }) => name).join()
}

function Remote({ table, photo }) {
  const { url, isLoading } = useFile(app.client.database(), photo && { table, column: 'photo', key: photo })
  app.renders.push({ hasFile: url !== undefined, isLoading })
  const { rows, error } = useLive(app.client.database(), sql`SELECT name FROM ${sql.identifier(table)}`)
  return `${rows.map(({ name }) => name)}${error?.code ?? ''}`
}

Object.assign(globalThis, { app })
