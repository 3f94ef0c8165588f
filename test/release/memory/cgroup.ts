/** A real limit on a process's memory. */
import { randomUUID } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

const V1 = { mount: '/sys/fs/cgroup/memory', limit: 'memory.limit_in_bytes', swap: 'memory.swappiness' }
const V2 = { mount: '/sys/fs/cgroup', limit: 'memory.max', swap: 'memory.swap.max' }

/** Undefined if this user cannot make one. */
export function createCgroup(limitBytes: number) {
  const own = existsSync('/proc/self/cgroup') ? readFileSync('/proc/self/cgroup', 'utf8') : ''
  const [v1, v2] = [/^\d+:memory:(.*)$/m, /^0::(.*)$/m].map((line) => line.exec(own)?.[1])
  const { mount, limit, swap } = v1 ? V1 : V2
  // In version 2, only the root can have both processes and children with limits. So the next choice is a sibling.
  for (const parent of v1 ? [v1] : v2 ? [v2, dirname(v2)] : []) {
    const path = join(mount, parent, `debros-${randomUUID()}`)
    try {
      mkdirSync(path)
      writeFileSync(join(path, limit), `${limitBytes}`, { flag: 'r+' })
      if (existsSync(join(path, swap))) writeFileSync(join(path, swap), '0')
      return {
        /** Runs the command that follows it inside the cgroup, with the same process id. */
        prefix: ['sh', '-c', 'echo $$ > "$0" && exec "$@"', join(path, 'cgroup.procs')],
        /** Its processes must have ended. */
        remove: () => rmdirSync(path),
      }
    } catch {
      if (existsSync(path)) rmdirSync(path)
    }
  }
  return undefined
}
