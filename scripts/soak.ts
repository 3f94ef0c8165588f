/** The long runs that look for unknown bugs: `npm run soak`. `-- fuzz faults` runs only those steps. */
import { command, runCommandLine, type Step } from './steps.ts'

const STEPS: Readonly<Record<string, Step>> = {
  build: { what: 'the library is built', check: command('npm run --silent build') },
  mutants: { what: 'the tests catch every mutant', check: command('npm run --silent mutants') },
  proofs: {
    what: 'every check of the fault suite detects a build that breaks its promise',
    check: command('npm run --silent faults -- --prove'),
  },
  memory: {
    what: 'a node does not grow in 30 minutes of clients that come and go',
    check: command('npx vitest run test/release/memory/soak.test.ts'),
    needs: ['build'],
  },
  fuzz: {
    what: '30 minutes of generated SQL pass every oracle, on the checked build of SQLite',
    check: command('npm run --silent fuzz -- --checked --minutes 30'),
  },
  faults: {
    what: 'five nodes with I/O workers survive 30 minutes of faults',
    check: command('npm run --silent faults -- --matrix --nodes 5 --minutes 30', {
      DEBROS_HTTP_THREADS: '2',
    }),
  },
}

process.exitCode = runCommandLine(STEPS, process.argv.slice(2))
