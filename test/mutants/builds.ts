import { type Bug, edit, unit } from './mutant.ts'

const MACHINE = 'src/cluster/state-machine/state-machine.ts'
const SWITCHED = unit(
  'unit/cluster/state-machine/state-machine',
  'the databases - change to another SQLite right after the entry that says so, also from a snapshot',
)
const BUILDS_TESTS = 'unit/sql/known-builds'

/** Replicas run the same SQLite for the same entry. */
export const BUILDS: readonly Bug[] = [
  {
    id: 'R27',
    title: 'replicas store different data because their builds of SQLite differ',
    mutants: [
      {
        what: 'a replica keeps its build when the rules are raised',
        edits: [
          edit(
            MACHINE,
            'this.#loggedForeignKeys\n        await this.#useFeatureLevel(this.featureLevel)',
            'this.#loggedForeignKeys',
          ),
        ],
        caughtBy: [SWITCHED],
      },
      {
        what: 'level 9 keeps the SQLite that lets restricted callers adopt orphans, and renumbers rowids',
        edits: [edit('src/sql/shipped-sqlite.ts', "return 'rules-9'", "return 'rules-7'")],
        caughtBy: [
          unit('unit/sql/new-databases', 'keys are enforced within the first request, and from then on'),
        ],
      },
      {
        what: "a dump's search index keeps rowids that now belong to other rows",
        edits: [edit('src/sql/dump/renumbered-rows.ts', 'tables.every(', 'tables.some(')],
        caughtBy: [
          unit(
            'unit/sql/dump/renumbered-rows',
            'is rejected if its index has the rowids of an unrelated table',
          ),
        ],
      },
      {
        what: 'old data is raised while a member that may not support the level is down',
        edits: [
          edit(
            'src/cluster/upgrade/member-levels.ts',
            'member.featureLevel < featureLevel',
            'member.info !== undefined && member.featureLevel < featureLevel',
          ),
        ],
        caughtBy: [
          unit(
            'unit/cluster/upgrade/feature-level',
            'the level rises once the last member is there, and waiting calls go on in their order',
          ),
        ],
      },
      {
        what: 'a replica that starts from a snapshot takes the first build',
        edits: [edit(MACHINE, 'await this.#useFeatureLevel(featureLevel)', '')],
        caughtBy: [SWITCHED],
      },
      {
        what: 'an open session goes on with the build before',
        edits: [
          edit(
            'src/sql/engine/engine.ts',
            'this.#sessions = sessionsOf(binary, foreignKeys, featureLevel)\n    this.dropSessions()',
            'this.#sessions = sessionsOf(binary, foreignKeys, featureLevel)',
          ),
        ],
        caughtBy: [SWITCHED],
      },
      {
        what: 'a node runs with any build that it finds',
        edits: [edit('src/sql/shipped-sqlite.ts', '  checkBuild(code, path)', '  void [checkBuild, path]')],
        caughtBy: [
          unit(BUILDS_TESTS, 'a changed build - is refused, and the error says where it is and what to do'),
        ],
      },
      {
        what: 'what extensions draw when a connection opens depends on what ran before',
        edits: [
          edit(
            'src/sql/session/session.ts',
            '    this.#generator.seed(statementSeed(0, 0, 0))',
            '    statementSeed(0, 0, 0)',
          ),
        ],
        caughtBy: [
          unit(
            BUILDS_TESTS,
            'what an extension draws when a connection opens - is the same on every replica',
          ),
        ],
      },
    ],
  },
]
