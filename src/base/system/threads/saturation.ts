/** Detects when more threads would help: this one is saturated, and a core is idle. */
import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { performance } from 'node:perf_hooks'

/** Short, so that load in bursts counts too. */
const WINDOW_MS = 200
/** This many saturated windows are needed within the period. A single busy second may be a snapshot, or the compiler. */
const WINDOWS_MIN = 8
const PERIOD_MS = 30_000
/** One client on the same machine reaches 0.85, and gains nothing from a second thread. */
const UTILIZATION_MIN = 0.95
/** Clients, the compiler and the garbage collector take part of the spare core. */
const IDLE_CORES_MIN = 0.4

/** Running totals, in milliseconds. */
interface CpuTimes {
  readonly nowMs: number
  readonly loopMs: number
  readonly processMs: number
  readonly idleMs: number
}

export class Saturation {
  readonly #read: () => CpuTimes
  readonly #cores: number
  #last: CpuTimes | undefined
  /** When the recent saturated windows ended. */
  #saturated: number[] = []

  constructor(read = readTimes, cores = availableParallelism()) {
    this.#read = read
    this.#cores = cores
  }

  /** Call this for each request that another thread could serve. */
  wantsThreads(): boolean {
    const last = this.#last
    if (last !== undefined && performance.now() - last.nowMs < WINDOW_MS) return false
    const next = this.#read()
    this.#last = next
    if (last === undefined) return false
    const share = (name: keyof CpuTimes): number => (next[name] - last[name]) / (next.nowMs - last.nowMs)
    // The machine's idle cores are of no use beyond the process's CPU quota or affinity.
    const idleCores = Math.min(share('idleMs'), this.#cores - share('processMs'))
    if (share('loopMs') < UTILIZATION_MIN || idleCores < IDLE_CORES_MIN) return false
    this.#saturated = [...this.#saturated.filter((endMs) => next.nowMs - endMs < PERIOD_MS), next.nowMs]
    return this.#saturated.length >= WINDOWS_MIN
  }
}

function readTimes(): CpuTimes {
  const { user, system } = process.cpuUsage()
  return {
    nowMs: performance.now(),
    loopMs: performance.eventLoopUtilization().active,
    processMs: (user + system) / 1_000,
    idleMs: idleMs(),
  }
}

/** Reads the file directly, because `os.cpus()` also asks each core for its frequency. Workers need Linux anyway. */
function idleMs(): number {
  try {
    const [, _user, _nice, _system, idle, ioWait] = readFileSync('/proc/stat', 'latin1').split(/\s+/, 6)
    return 10 * (Number(idle) + Number(ioWait)) // in hundredths of a second
  } catch {
    return performance.now() // assumes one idle core
  }
}
