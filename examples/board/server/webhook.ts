import { createHmac, timingSafeEqual } from 'node:crypto'
import type { AppEnv } from 'debros/client'
import { z } from 'zod'

const TASK = z.object({
  id: z.string().regex(/^[\w-]{1,36}$/),
  team: z.string(),
  title: z.string().min(1).max(200),
})
const reply = (status: number, message: string) => Response.json({ message }, { status })

/** Adds a task from a signed POST; see README.md. The sender chooses the id, so it can retry. */
export async function receiveTask(request: Request, { client, secrets }: AppEnv): Promise<Response> {
  if (!secrets.WEBHOOK_SECRET) return reply(404, 'WEBHOOK_SECRET is not set')
  if (Number(request.headers.get('content-length') ?? Infinity) > 4_096)
    return reply(413, 'needs a Content-Length of at most 4096')
  const [time, body] = [request.headers.get('x-timestamp'), await request.text()]
  const expected = createHmac('sha256', secrets.WEBHOOK_SECRET).update(`${time}.${body}`).digest()
  const given = Buffer.from(request.headers.get('x-signature') ?? '', 'hex')
  const isFresh = Math.abs(Date.now() / 1_000 - Number(time)) < 300
  if (!isFresh || given.length !== expected.length || !timingSafeEqual(given, expected))
    return reply(401, 'wrong or expired signature')
  const { data: task, error } = TASK.safeParse(await new Response(body).json().catch(() => null))
  if (error) return reply(400, z.prettifyError(error))
  const { rows } = await client.database().query(
    `INSERT INTO tasks (id, team, title, status, author, created, hasPhoto)
     SELECT ?, id, ?, 'todo', 'webhook', ?, 0 FROM teams WHERE id = ?
     ON CONFLICT DO UPDATE SET id = id WHERE team = excluded.team RETURNING id`,
    [task.id, task.title, Date.now(), task.team],
  )
  return rows.length > 0 ? reply(200, 'saved') : reply(422, 'unknown team, or another team has this id')
}
