import { serve } from '@hono/node-server'
import { Hono } from 'hono'
import { html } from 'hono/html'
import { run } from './db/index.js'
import { SETUP } from './db/tables.js'
import { load, note, PREPARED, toggle } from './page.js'

const render = ({ user, team, list, open, latest }) => html`<!doctype html>
  <title>${team.name}</title>
  <h1>${user.name} has ${open} open tasks</h1>
  <ul>${list.map((task) => html`<li id="${task.id}">${task.done ? 'x' : ''} ${task.title}, ${task.owner}</li>`)}</ul>
  ${latest.map(({ body }) => html`<p>${body}</p>`)}`

const app = new Hono()
  .get('/', (c) => c.text('ok'))
  .get('/page', async (c) => c.html(render(await load())))
  .get('/prepared', async (c) => c.html(render(await load(PREPARED))))
  .post('/toggle', async (c) => c.text((await toggle()) ?? 'ok'))
  .post('/hot', async (c) => c.text((await toggle(1)) ?? 'ok'))
  .post('/note', async (c) => c.text((await note()) ?? 'ok'))
  // Imported late, so that Prisma's memory counts only in the last row.
  .post('/order', async (c) => c.text((await (await import('./order.js')).order()) ?? 'ok'))
  .post('/setup', async (c) => {
    for (const sql of SETUP) await run(sql)
    return c.text('ok')
  })

serve({ fetch: app.fetch, hostname: '127.0.0.1', port: Number(process.env.PORT) })
