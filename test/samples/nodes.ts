/** Runs samples that start nodes, each in a terminal of its own. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { Sample } from './pages.ts'

/** Every node must run while those before it do. Then all are stopped. */
export async function runNodes(
  { page, line, text }: Sample,
  envOf = (_position: number): object => ({}),
): Promise<void> {
  const commands = text.replaceAll('\\\n', '').split('\n')
  const nodes: ChildProcess[] = []
  try {
    for (const command of commands.filter((one) => /^[^#]/.test(one))) {
      const env = { ...process.env, ...envOf(nodes.length) }
      const node = spawn('bash', ['-c', `exec ${command}`], { env, stdio: ['ignore', 'pipe', 'inherit'] })
      nodes.push(node)
      await printed(node, 'node is running').catch((error) => {
        throw new Error(`${page}:${line}: ${command}\n${error.message}`)
      })
    }
  } finally {
    for (const node of nodes.reverse()) await ended(node)
  }
}

/** Waits until the program has printed this. Rejects with everything that it has printed if it ends first. */
export async function printed({ stdout }: ChildProcess, text: string): Promise<void> {
  const seen: string[] = []
  for await (const line of createInterface(stdout!)) {
    seen.push(line)
    if (!line.includes(text)) continue
    stdout!.resume()
    return
  }
  throw new Error(`ended without printing "${text}":\n${seen.join('\n')}`)
}

export async function ended(child: ChildProcess): Promise<void> {
  child.kill()
  if (child.exitCode === null && child.signalCode === null) await once(child, 'exit')
}
