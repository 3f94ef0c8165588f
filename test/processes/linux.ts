/** Information from Linux about a process. */
import { readdirSync, readFileSync } from 'node:fs'

/** Its resident memory, in MB (10^6). */
export function residentMb(pid: number): number {
  const kib = /^VmRSS:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]
  if (kib === undefined) throw new Error(`/proc/${pid}/status does not tell VmRSS`)
  return (Number(kib) * 1024) / 1e6
}

/** The most resident memory that it has had, in MB. */
export function peakResidentMb(pid: number): number {
  const kib = /^VmHWM:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]
  if (kib === undefined) throw new Error(`/proc/${pid}/status does not tell VmHWM`)
  return (Number(kib) * 1024) / 1e6
}

/** How long its main thread was ready to run but had no processor, in ms. */
export function waitedForProcessorMs(pid: number): number {
  const [, waitedNs] = readFileSync(`/proc/${pid}/schedstat`, 'utf8').split(' ')
  return Number(waitedNs) / 1e6
}

/** How long its main thread has run, in ms. */
export function mainThreadMs(pid: number): number {
  const [ranNs] = readFileSync(`/proc/${pid}/schedstat`, 'utf8').split(' ')
  return Number(ranNs) / 1e6
}

/** The bytes that it has caused to be written to storage. A cached page counts when it becomes dirty. */
export function bytesWritten(pid: number): number {
  const bytes = /^write_bytes: (\d+)$/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]
  if (bytes === undefined) throw new Error(`/proc/${pid}/io does not tell write_bytes`)
  return Number(bytes)
}

/** How often its threads have gone to sleep, by their names. Each time, something had to wake them. */
export function sleepsByThread(pid: number): ReadonlyMap<string, number> {
  const sleeps = new Map<string, number>()
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    const place = `/proc/${pid}/task/${thread}`
    const name = readFileSync(`${place}/comm`, 'utf8').trim()
    const count = /^voluntary_ctxt_switches:\s+(\d+)$/m.exec(readFileSync(`${place}/status`, 'utf8'))?.[1]
    sleeps.set(name, (sleeps.get(name) ?? 0) + Number(count))
  }
  return sleeps
}
