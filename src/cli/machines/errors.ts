import { DebrosError } from '../../base/index.ts'

/** The machines are not in a state in which the command may act. */
export function upRefused(reason: string): DebrosError {
  return new DebrosError('CLUSTER_UP_REFUSED', `${reason}\nNothing was changed.`)
}

/** A step has failed. The steps before it stay in effect. */
export function stepFailed(reason: string): DebrosError {
  return new DebrosError('CLUSTER_UP_FAILED', reason)
}

export function invalidFile(reason: string): DebrosError {
  return new DebrosError('CONFIG_INVALID', reason)
}
