/** The programs that the chart's tests need. A missing one fails them: a release must not pass untested. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { find } from '../../faults/suite/tools.ts'

export const CHART = fileURLToPath(new URL('../../../packaging/helm/debros', import.meta.url))
export const EXECUTABLE = fileURLToPath(new URL('../../../dist/binary/debros', import.meta.url))

const INSTALL = `
  micromamba create -y -p ~/k8s -c conda-forge kubernetes-helm kubernetes-server kubernetes-client etcd
  sudo apt-get install promtool   # on Debian 12, it is part of prometheus
  python3 -m venv ~/k8s/python && ~/k8s/python/bin/pip install kubernetes-validate==1.37.0
  export PATH="$PATH:$HOME/k8s/bin:$HOME/k8s/python/bin"`

export function tool(name: string): string {
  const path = find({ name, from: '', files: [name] })
  if (path === undefined) throw new Error(`${name} is not in the PATH. Install the chart's tools:${INSTALL}`)
  return path
}

/** Resolves with the standard output. Rejects with both outputs. Never reads the user's kubeconfig. */
export function run(name: string, args: readonly string[], { input = '', kubeconfig = '/dev/null' } = {}) {
  const env = { PATH: process.env.PATH, KUBECONFIG: kubeconfig, HOME: `${kubeconfig}-home` }
  return new Promise<string>((resolve, reject) => {
    const child = execFile(tool(name), args, { env }, (error, stdout) => {
      if (error) reject(new Error(`${error.message}${stdout}`))
      else resolve(stdout)
    })
    // The exit code tells why it did not read its input.
    child.stdin?.on('error', () => {}).end(input)
  })
}
