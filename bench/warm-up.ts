/** Decides when a system has reached its steady state: V8 compiles hot code in stages, and caches fill. */
import type { LoadResult } from './load/types.ts'

type Turn = Pick<LoadResult, 'cpuMicroseconds' | 'perSecond'>

/** A smaller fall is within the noise. */
const FALL_MIN = 0.05
/** In turns. */
const WINDOW = { min: 2, max: 8 }

/**
 * Whether the CPU time per request has stopped falling: the last window of turns is no cheaper than the one before.
 * The windows grow with the warm-up, because late gains come slowly. Without CPU times, the rates decide.
 */
export function isSteady(turns: readonly Turn[]): boolean {
  const window = Math.min(Math.floor(turns.length / 3), WINDOW.max)
  if (window < WINDOW.min) return false
  return costOf(turns.slice(-window)) >= (1 - FALL_MIN) * costOf(turns.slice(-2 * window, -window))
}

function costOf(turns: readonly Turn[]): number {
  return turns.reduce((sum, { cpuMicroseconds, perSecond }) => sum + (cpuMicroseconds ?? 1e6 / perSecond), 0)
}
