import type { AppEnv, ScheduledEvent } from 'debros/client'
import { sendMail } from './mail.ts'

/** If a node fails, another repeats the tick, and skips the members who already have their mail. */
export async function sendDigests({ scheduledTime }: ScheduledEvent, { client, url }: AppEnv) {
  const db = client.database()
  const { rows } = await db.query(
    `SELECT email, count(*) AS open FROM members JOIN tasks USING (team) LEFT JOIN digests USING (email)
     WHERE person IS NOT NULL AND status != 'done' AND ifnull(sent, 0) < ? GROUP BY email`,
    [scheduledTime],
  )
  let failed = 0
  for (const { email, open } of rows)
    await sendMail(String(email), 'Your daily digest', `Open tasks in your teams: ${open}. ${url}`).then(
      () => db.query('REPLACE INTO digests VALUES (?, ?)', [email, scheduledTime]),
      (error) => {
        failed++ // one bad address must not stop the rest
        console.error(error)
      },
    )
  if (failed > 0 && failed === rows.length) throw new Error('No digest could be sent')
}
