/** Real nodes with `--app` and automatic HTTPS, and Pebble as their CA. All on loopback; it ends with the test. */
import { execFile, execFileSync, type SpawnOptions, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer, type RequestListener, request } from 'node:http'
import { createServer as createTlsServer, get, request as requestTls } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { connect } from 'node:tls'
import { expect, onTestFinished } from 'vitest'
import { deployKeyOf } from '../../src/deploy/format/index.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import { need } from '../needs.ts'
import { endProcess, removeDirectory, spawnTracked, temporaryDirectory } from './children.ts'
import { STEADY_LEADER } from './cluster.ts'
import { ProcessNode } from './node.ts'

export const HOST = 'shop.test'
export const SECRET = 'the secret of this test cluster'
const HAS_PEBBLE = ['pebble', 'pebble-challtestsrv', 'openssl'].every(
  (program) => spawnSync(program, ['-help']).error === undefined,
)
const NODE_OPTIONS = `--require ${JSON.stringify(join(import.meta.dirname, 'https-preload.cjs'))}`

class HttpsNode extends ProcessNode {
  /** The directory URL, from the next start on. */
  caUrl = ''
  secretFile = ''
  hosts: string[] = []
  ports = { 80: 0, 443: 0 }

  protected override launch(command: string, args: readonly string[], options?: SpawnOptions) {
    const env = {
      NODE_OPTIONS,
      NODE_EXTRA_CA_CERTS: join(this.dataDir, '../pebble.pem'),
      HTTPS_CLUSTER: JSON.stringify({ ports: this.ports, hosts: this.hosts }),
    }
    return super.launch(command, [...args, '--acme-directory', this.caUrl], { ...options, env })
  }

  /** Requests a path of the app, whatever its certificate. Returns "STATUS BODY". */
  async visit(path: string): Promise<string> {
    const target = { host: '127.0.0.1', port: this.ports[443], headers: { host: HOST }, path }
    const [response] = await once(get({ ...target, agent: false, rejectUnauthorized: false }), 'response')
    return `${response.statusCode} ${await text(response)}`.trim()
  }

  /** What a load balancer gets on port 80. */
  async probe(): Promise<string> {
    const response = await fetch(`http://127.0.0.1:${this.ports[80]}/v1/ready`, { redirect: 'error' })
    return `${response.status} ${await response.text()}`.trim()
  }

  /** The serial number of the certificate that it serves, if that is valid under this CA. */
  async serial({ root }: { root: string }, servername = HOST): Promise<string | undefined> {
    const socket = connect({ host: '127.0.0.1', port: this.ports[443], servername, ca: root })
    return await once(socket, 'secureConnect')
      .then(
        () => socket.getPeerCertificate().serialNumber,
        () => undefined,
      )
      .finally(() => socket.destroy())
  }
}

async function serve(listener: RequestListener, tls?: object): Promise<number> {
  const server = (tls ? createTlsServer(tls, listener) : createServer(listener)).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  return Object(server.address()).port
}

export async function httpsCluster({ hasConsole = false } = {}) {
  need(HAS_PEBBLE, 'the packages pebble and openssl')
  const directory = await temporaryDirectory('https')
  onTestFinished(() => removeDirectory(directory))
  const path = (name: string) => join(directory, name)
  const hosts = hasConsole ? [HOST, `console.${HOST}`] : [HOST]
  const nodes: HttpsNode[] = []
  function run(program: string, args: string) {
    const env = { PATH: process.env.PATH, PEBBLE_VA_NOSLEEP: '1', PEBBLE_AUTHZREUSE: '0' }
    const child = spawnTracked(program, args.split(' '), { cwd: directory, env })
    onTestFinished(async () => void (await endProcess(child, 'SIGKILL')))
    return child
  }
  writeFileSync(path('debros.json'), '{"namespace": "shop"}')
  const selfSigned = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=pebble -addext subjectAltName=IP:127.0.0.1'
  execFileSync('openssl', `${selfSigned} -keyout pebble.key -out pebble.pem`.split(' '), {
    cwd: directory,
    stdio: 'ignore',
  })
  const tls = { host: '127.0.0.1', ca: readFileSync(path('pebble.pem')) }
  const [dns, dnsAdmin] = await freePorts(2)
  run(
    'pebble-challtestsrv',
    `-dns01 127.0.0.1:${dns} -management 127.0.0.1:${dnsAdmin} -defaultIPv6= -http01= -https01= -tlsalpn01=`,
  ).stdout?.resume()

  /** The nodes that the domain points to. Validations reach the running ones in turn. */
  const inDns = new Set<HttpsNode>()
  let turn = 0
  const httpPort = await serve(({ url, headers }, response) => {
    const running = [...inDns].filter((node) => node.running)
    const port = running[turn++ % running.length]?.ports[80]
    if (port === undefined) return void response.writeHead(404).end()
    request({ host: '127.0.0.1', port, path: url, headers }, (from) =>
      from.pipe(response.writeHead(from.statusCode!)),
    )
      .on('error', () => response.destroy())
      .end()
  })

  async function startCa() {
    const [port, admin] = await freePorts(2)
    const addresses = { listenAddress: `127.0.0.1:${port}`, managementListenAddress: `127.0.0.1:${admin}` }
    const pebble = { ...addresses, certificate: 'pebble.pem', privateKey: 'pebble.key', httpPort }
    writeFileSync(path(`${port}.json`), JSON.stringify({ pebble }))
    let log = ''
    run('pebble', `-config ${port}.json -dnsserver 127.0.0.1:${dns}`).stdout?.on('data', (part) => {
      log += part
    })
    const front = await serve(
      (incoming, response) => {
        const { url = '', method, headers } = incoming
        response.on('finish', () => ca.requests.push(`${response.statusCode} ${url}`))
        if (ca.failOnce?.path.test(url)) {
          response.writeHead(ca.failOnce.status, ca.failOnce.headers).end()
          ca.failOnce = undefined
          return
        }
        const onward = requestTls({ ...tls, port, path: url, method, headers }, (from) =>
          from.pipe(response.writeHead(from.statusCode!, from.headers)),
        )
        incoming.pipe(onward.on('error', () => response.destroy()))
      },
      { cert: tls.ca, key: readFileSync(path('pebble.key')) },
    )
    const read = async (target: object) =>
      await text((await once(get({ ...tls, ...target, headers: { 'user-agent': 'test' } }), 'response'))[0])
    const root = () => read({ port: admin, path: '/roots/0' })
    const directoryText = () => read({ port, path: '/dir' })
    await expect.poll(directoryText).toContain('newOrder')
    await expect.poll(root).toContain('CERTIFICATE')
    const ca = {
      url: `https://127.0.0.1:${front}/dir`,
      root: await root(),
      hasRenewalInfo: (await directoryText()).includes('renewalInfo'),
      /** How many certificates it has issued. */
      issued: () => log.match(/Issued certificate/g)?.length ?? 0,
      /** The status and the path of each. */
      requests: [] as string[],
      failOnce: undefined as { path: RegExp; status: number; headers?: Record<string, string> } | undefined,
    }
    appendFileSync(path('roots.pem'), ca.root)
    return ca
  }

  /** Starts a node that joins the first, and waits until it is ready. `root` is the source tree whose build runs. */
  async function startNode(ca: { url: string }, options: { root?: string } = {}) {
    const [http = 0, raft = 0, p2p = 0, plain, secure] = await freePorts(5)
    const id = `node${nodes.length + 1}`
    const secretFile = path(`${id}.secret`)
    writeFileSync(secretFile, SECRET, { mode: 0o600 })
    const flags = ['--app', `shop=${HOST}`, ...STEADY_LEADER]
    const node = new HttpsNode({
      ...options,
      id,
      dataDir: path(id),
      secretFile,
      secret: SECRET,
      ports: { http, raft, p2p, ws: 0 },
      flags,
    })
    Object.assign(node, { caUrl: ca.url, secretFile, hosts, ports: { 80: plain, 443: secure }, group: nodes })
    onTestFinished(() => node.kill())
    node.start(nodes[0]?.raftAddress)
    if (nodes.push(node) === 1) inDns.add(node) // it orders as soon as it is ready
    await node.until('it is ready', () => node.ready())
    inDns.add(node)
    return node
  }

  /** Runs a command in the project's folder. Returns "exit CODE: OUTPUT". */
  function debros(
    line: string,
    { node = nodes.find(({ running }) => running)!, input = '', secret = SECRET } = {},
  ) {
    const env = {
      NODE_OPTIONS,
      HTTPS_CLUSTER: JSON.stringify({ hosts }),
      NODE_EXTRA_CA_CERTS: path('roots.pem'),
      ...(/^(?:deploy|logs)/.test(line) && { DEBROS_URL: `https://${HOST}:${node.ports[443]}` }),
      DEBROS_DEPLOY_KEY: deployKeyOf(secret, 'shop', 1),
      DATA_DIR: node.dataDir,
    }
    const args = [join(import.meta.dirname, '../../dist/cli/main.js'), ...line.split(' ')]
    return new Promise<string>((resolve) => {
      execFile(process.execPath, args, { cwd: directory, env }, (error, out, err) =>
        resolve(`exit ${error?.code ?? 0}: ${out}${err}`),
      ).stdin?.end(input)
    })
  }

  return { directory, nodes, inDns, startCa, startNode, debros }
}
