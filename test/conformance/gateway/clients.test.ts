/** Clients generated from the OpenAPI document, in three languages, compile and work. */
import { execFile } from 'node:child_process'
import { cp, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { startCluster } from '../../../src/testing/index.ts'
import { type Gateway, startGateway } from '../../cluster/gateway.ts'

const CLIENTS = join(import.meta.dirname, 'clients')
const GO = {
  generator: 'github.com/oapi-codegen/oapi-codegen/v2/cmd/oapi-codegen@v2.9.0',
  runtime: 'github.com/oapi-codegen/runtime@v1.9.1',
}
const PYTHON = ['openapi-python-client==0.29.1', 'solders==0.29.0']
const NPM = [
  ...['openapi-typescript@7.13.0', 'openapi-fetch@0.17.0', '@hey-api/openapi-ts@0.99.0'],
  ...['typescript@5.9.3', '@types/node@24.19.2'],
]
const OUTPUT = ['logged in: true', 'queried: 2', 'put: 5', 'got: hello', 'subscribed: hello']

let directory = ''
beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'debros-generated-'))
  await cp(CLIENTS, directory, { recursive: true })
  return () => rm(directory, { recursive: true, force: true })
})

/** Rejects with the output of the program if it fails. */
async function run(program: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
  const options = { cwd: directory, env: { ...process.env, ...env }, maxBuffer: 2 ** 26, timeout: 300_000 }
  const done = await promisify(execFile)(program, args, options).catch((error) => {
    throw new Error(`${program} ${args.join(' ')}\n${error.stdout}${error.stderr}`)
  })
  return done.stdout
}

/** A gateway that admits nobody without a credential. Also stores its document. */
async function gateway(): Promise<Gateway> {
  const cluster = await startCluster({ nodes: 1, openToWallets: true })
  onTestFinished(() => cluster.close())
  const started = await startGateway(() => cluster.nodes[0]!.node, { requireAuth: true })
  const { bytes } = await started.ask('GET', '/v1/openapi.json')
  await writeFile(join(directory, 'openapi.json'), bytes)
  return started
}

const linesOf = (output: string): readonly string[] => output.trim().split('\n')

test('generated clients - oapi-codegen, for Go', { timeout: 600_000 }, async () => {
  const { url } = await gateway()
  const env = { GOFLAGS: '-mod=mod', GOBIN: join(directory, 'bin') }
  await run('go', ['install', GO.generator], env)
  await run('go', ['mod', 'init', 'debros.test/client'], env)
  await mkdir(join(directory, 'api'))
  const args = ['-generate', 'types,client', '-package', 'api', '-o', 'api/api.go', 'openapi.json']
  await run(join(directory, 'bin/oapi-codegen'), args)
  await run('go', ['get', GO.runtime], env)
  expect(linesOf(await run('go', ['run', '.', url], env))).toEqual(OUTPUT)
})

test('generated clients - openapi-python-client', { timeout: 600_000 }, async () => {
  const { url } = await gateway()
  await run('python3', ['-m', 'venv', 'python'])
  const python = join(directory, 'python/bin/python')
  await run(python, ['-m', 'pip', 'install', '--quiet', '--disable-pip-version-check', ...PYTHON])
  await writeFile(
    join(directory, 'python.yml'),
    'content_type_overrides: { application/x-ndjson: text/plain }',
  )
  const from = [
    '--config',
    'python.yml',
    '--path',
    'openapi.json',
    '--meta',
    'none',
    '--output-path',
    'gateway_client',
  ]
  await run(join(directory, 'python/bin/openapi-python-client'), ['generate', '--fail-on-warning', ...from], {
    PATH: `${join(directory, 'python/bin')}:${process.env.PATH}`,
  })
  expect(linesOf(await run(python, ['main.py', url]))).toEqual(OUTPUT)
})

test('generated clients - openapi-typescript with openapi-fetch, and @hey-api/openapi-ts', {
  timeout: 600_000,
}, async () => {
  const { url } = await gateway()
  await writeFile(join(directory, 'package.json'), '{ "type": "commonjs" }')
  await run('npm', ['install', '--no-audit', '--no-fund', '--silent', ...NPM])
  const program = (name: string): string => join(directory, 'node_modules/.bin', name)
  await run(program('openapi-typescript'), ['openapi.json', '-o', 'schema.d.ts'])
  await run(program('openapi-ts'), ['-i', 'openapi.json', '-o', 'hey'])
  const options = [
    '--strict',
    '--module',
    'nodenext',
    '--target',
    'es2022',
    '--skipLibCheck',
    '--outDir',
    'out',
  ]
  await run(program('tsc'), [...options, '--types', 'node', 'fetch.ts', 'hey.ts'])
  for (const client of ['fetch', 'hey']) {
    expect(linesOf(await run(process.execPath, [`out/${client}.js`, url])), client).toEqual(OUTPUT)
  }
})
