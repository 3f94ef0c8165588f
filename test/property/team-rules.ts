/** Team rules for a table `%` with an `owner`, and changes of the memberships that they read. */
import fc from 'fast-check'

export const CREATE_MEMBERS = 'CREATE TABLE members (team INTEGER, person TEXT, role)'

const TEAMS = 'SELECT team FROM members WHERE person = caller()'

export const TEAM_RULES = [
  `owner IN (SELECT person FROM members WHERE team IN (${TEAMS}))`,
  'owner IN (SELECT b.person FROM members a JOIN members b USING (team) WHERE a.person = caller())',
  'owner = caller() OR EXISTS (SELECT 1 FROM members m WHERE m.person = %.owner AND role = 1)',
  'n IS NOT 1 AND owner NOT IN (SELECT person FROM members WHERE person <> caller() AND team = 1)',
  'owner = caller() OR EXISTS (SELECT * FROM members WHERE person = caller() AND role = 1)',
  // It reads a table that is synced, too.
  'owner IN (SELECT owner FROM notes WHERE n = 2)',
]

const person = fc.constantFrom("'anna'", "'bert'", "'anna'", "'bert'", "'carl'", 'NULL')
const team = fc.constantFrom(1, 1, 2)

export const membership = fc.oneof(
  fc.tuple(team, person, fc.nat(1)).map((row) => `INSERT INTO members VALUES (${row})`),
  person.map((who) => `DELETE FROM members WHERE person IS ${who}`),
  person.map((who) => `UPDATE members SET role = 1 - role WHERE person IS ${who}`),
  person.map((who) => `UPDATE members SET team = 3 - team WHERE person IS ${who}`),
)
