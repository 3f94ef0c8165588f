/** Kubernetes' own API server and controllers, on the loopback interface of the test's network namespace. */
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setDefaultCACertificates } from 'node:tls'
import { ServerProcess } from '../../processes/server.ts'
import { run, tool } from './tools.ts'

const SERVER = 'https://127.0.0.1:6443'
export const NAMESPACE = 'db'

class Daemon extends ServerProcess {
  constructor(name: string, directory: string, flags: Record<string, string>) {
    super(name, directory)
    const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`)
    this.launch(tool(name), args, { cwd: directory, env: {} })
  }
}

export type ControlPlane = Awaited<ReturnType<typeof startControlPlane>>

export async function startControlPlane(directory: string) {
  const token = randomUUID()
  const kubeconfig = join(directory, 'kubeconfig')
  const certificate = join(directory, 'apiserver.crt')
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  writeFileSync(join(directory, 'accounts.key'), privateKey.export({ type: 'sec1', format: 'pem' }))
  writeFileSync(join(directory, 'tokens.csv'), `${token},test,test,system:masters\n`)
  const config = {
    clusters: [{ name: 'test', cluster: { server: SERVER, 'certificate-authority': certificate } }],
    users: [{ name: 'test', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test', namespace: NAMESPACE } }],
    'current-context': 'test',
  }
  writeFileSync(kubeconfig, JSON.stringify(config), { mode: 0o600 })

  /** `path` is relative to the namespace. */
  async function api(path: string, method = 'GET', body?: object) {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json'
    const headers = { authorization: `Bearer ${token}`, 'content-type': type }
    const url = new URL(path, `${SERVER}/api/v1/namespaces/${NAMESPACE}/`)
    const response = await fetch(url, { method, headers, body: JSON.stringify(body) })
    if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`)
    return await response.json()
  }

  const etcd = new Daemon('etcd', directory, { 'data-dir': 'etcd' })
  const server = new Daemon('kube-apiserver', directory, {
    'etcd-servers': 'http://127.0.0.1:2379',
    'bind-address': '127.0.0.1',
    'advertise-address': '10.77.0.254',
    'cert-dir': '.',
    'token-auth-file': 'tokens.csv',
    'service-account-issuer': SERVER,
    'service-account-key-file': 'accounts.key',
    'service-account-signing-key-file': 'accounts.key',
    'service-cluster-ip-range': '10.78.0.0/24',
  })
  server.group = [etcd, server]
  await server.until('a certificate', async () => existsSync(join(directory, 'apiserver.key')))
  setDefaultCACertificates(readFileSync(certificate, 'utf8').split(/(?=-----BEGIN)/))
  const metadata = { name: NAMESPACE, labels: { 'pod-security.kubernetes.io/enforce': 'restricted' } }
  await server.until('a namespace', () => api('/api/v1/namespaces', 'POST', { metadata }).catch(() => false))
  await server.until('Services', () => api('../default/services/kubernetes').catch(() => false))
  const controllers = new Daemon('kube-controller-manager', directory, {
    kubeconfig,
    controllers: 'statefulset,job,serviceaccount,garbagecollector,disruption,pvc-protection',
    'leader-elect': 'false',
    'secure-port': '0',
  })
  await controllers.until('controllers', () => api('serviceaccounts/default').catch(() => false))
  return {
    api,
    helm: (args: string[], input = '') => run('helm', args, { kubeconfig, input }),
    kubectl: (line: string, input = '') => run('kubectl', line.split(' '), { kubeconfig, input }),
  }
}
