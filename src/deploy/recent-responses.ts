const BUCKET_MS = 10_000
const WINDOW_MS = 5 * 60_000

export interface ResponseCounts {
  readonly total: number
  /** Responses with a 5xx status. */
  readonly failed: number
}

/** Counts the responses of the last five minutes, in constant memory. */
export class RecentResponses {
  #buckets: { readonly sinceMs: number; total: number; failed: number }[] = []

  add(status: number): void {
    const nowMs = performance.now()
    let bucket = this.#buckets.at(-1)
    if (bucket === undefined || nowMs - bucket.sinceMs >= BUCKET_MS) {
      bucket = { sinceMs: nowMs, total: 0, failed: 0 }
      this.#buckets = [...this.#buckets.slice(-WINDOW_MS / BUCKET_MS), bucket]
    }
    bucket.total++
    if (status >= 500) bucket.failed++
  }

  get counts(): ResponseCounts {
    const recent = this.#buckets.filter(({ sinceMs }) => performance.now() - sinceMs < WINDOW_MS)
    return {
      total: recent.reduce((sum, { total }) => sum + total, 0),
      failed: recent.reduce((sum, { failed }) => sum + failed, 0),
    }
  }
}
