import type { NetworkDatabase } from 'debros/client'
import { namespace } from '../debros.json'

/** A team passes to another member, or is deleted with its last one. Tasks in other teams stay, without their author. */
export async function deleteAccount(db: NetworkDatabase, { id, email }: { id: string; email: string }) {
  const statements = [
    'DELETE FROM members WHERE email = :email',
    'UPDATE teams SET owner = ifnull((SELECT min(person) FROM members WHERE team = teams.id), owner) WHERE owner = :person',
    'DELETE FROM teams WHERE owner = :person', // a trigger deletes their tasks and invitations
    "UPDATE tasks SET author = 'deleted' WHERE author = :email",
    'DELETE FROM digests WHERE email = :email',
    // Better Auth would delete these afterwards, but a crash must not leave half an account.
    'DELETE FROM auth_session WHERE userId = :id',
    'DELETE FROM auth_account WHERE userId = :id',
    'DELETE FROM auth_user WHERE id = :id',
  ]
  const named = { id, email, person: `${namespace}:${id}` }
  await db.transaction(statements.map((sql) => ({ sql, named })))
  await forgetDevices(db).catch(console.error) // the schedule retries
}

/** Tells a signed-out device whether its unsent writes can ever be sent. It needs no session, since ids are random. */
export async function checkAccount(db: NetworkDatabase, { searchParams }: URL): Promise<Response> {
  const id = searchParams.get('caller')?.slice(`${namespace}:`.length) ?? ''
  const { rows } = await db.query('SELECT 1 FROM auth_user WHERE id = ?', [id])
  return Response.json({ isDeleted: rows.length === 0 }, { headers: { 'cache-control': 'no-store' } })
}

/** Also runs on a schedule, because a device that was offline registers again while its token lasts. */
export async function forgetDevices(db: NetworkDatabase) {
  const { rows } = await db.query("SELECT 1 FROM sqlite_schema WHERE name = 'debros_devices'")
  if (rows.length === 0) return
  await db.query(
    'DELETE FROM debros_devices WHERE instr(owner, ?1) = 1 AND substr(owner, length(?1) + 1) NOT IN (SELECT id FROM auth_user)',
    [`${namespace}:`],
  )
}
