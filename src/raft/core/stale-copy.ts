import { DebrosError } from '../../base/index.ts'

/**
 * The data directory lacks votes or entries that its member has acknowledged. A node that fails with this error marks its
 * directory, and never starts from it again, because the next leader may have no way to notice.
 */
export class StaleCopyError extends DebrosError {
  readonly reason: string

  constructor(code: 'JOIN_DUPLICATE' | 'RAFT_LOG_DAMAGED', reason: string) {
    const advice =
      'Do not use this data directory again. Keep it until the cluster is healthy. Unless the member runs ' +
      'elsewhere, replace it as after a disk loss (docs/operating/recovery.md#replace-a-member)'
    super(code, `${reason}. ${advice}`)
    this.reason = reason
  }
}
