/**
 * What each check claims when it passes, and what it could miss. For every one of them, `falsified.ts` has a history
 * that it must refuse, and `proofs.ts` a broken build that it must find.
 */
interface Check {
  /** What was shown if it passes. */
  readonly claim: string
  /** What may be wrong all the same. */
  readonly misses: string
}

export const CHECKS = {
  'list-append': {
    claim:
      'SQL transactions are strictly serializable: each happens at one moment between its request and its answer.',
    misses: 'Anomalies in rows that nobody read again, and in statements other than inserts and selects.',
  },
  registers: {
    claim:
      'Each row and each key is linearizable: a read shows the latest write, and comparing and writing is one step.',
    misses: 'Anything between several rows or keys.',
  },
  porcupine: {
    claim: 'An independent checker, Porcupine, comes to the same verdict on the same rows and keys.',
    misses: 'The same as the check above. It only runs where Go can build it.',
  },
  bank: {
    claim:
      'A transaction happens as a whole or not at all: no money appears or vanishes, and nobody is overdrawn.',
    misses: 'The order of transfers, and errors that cancel each other out before the next read.',
  },
  counter: {
    claim: 'A write that a client repeats under the same id counts once.',
    misses:
      'A lost and a doubled addition that cancel each other out. Unknown outcomes widen what is accepted.',
  },
  set: {
    claim: 'What was acknowledged is there from then on, and what was refused never appears.',
    misses: 'Changes of the order, and of other columns of the same row.',
  },
  levels: {
    claim:
      'Reads at the levels "strong" and "linearizable" show everything acknowledged before, and at "weak" two election timeouts before. At "none", one process never goes back in time.',
    misses: 'How old a "none" read may be, and the levels of keys.',
  },
  leases: {
    claim:
      'No two clients rely on a lock at once, each has a larger token than those before, and a holder is told before another one begins.',
    misses:
      'Overlaps shorter than a message takes to arrive, and clients on machines whose clocks run at different speeds.',
  },
  feed: {
    claim: 'A follower gets every change once, in the order in which it happened, whichever nodes fail.',
    misses:
      'Followers that come back after a long time, and the order of changes that were made at the same time.',
  },
  live: {
    claim:
      'Each result of a followed query was its result at some time, they come in order, and the last one is current.',
    misses: 'Other queries than one for the latest rows of a table.',
  },
  keys: {
    claim: 'A valid API key is accepted, and a revoked one lets nobody write after 1.5 seconds.',
    misses: 'Writes within these 1.5 seconds, and reads.',
  },
  pages: {
    claim:
      'On every node, each row has exactly the updates that were committed, also after all nodes restart from their files.',
    misses:
      'Databases larger than the page cache, and pages that were damaged on disk but overwritten before a restart.',
  },
  progress: {
    claim:
      'While a majority of the nodes is healthy, clients wait 20 seconds at most until something succeeds.',
    misses:
      'One kind of request that fails while others succeed. Time in which a node waited for a processor does not count.',
  },
  recovery: {
    claim: 'After the last fault, every node takes part again within 90 seconds.',
    misses: 'Longer recoveries of larger databases.',
  },
  replicas: {
    claim: 'In the end, all nodes have the same SQL database, byte for byte.',
    misses: 'Differences that were repaired before, and the key-value store, which is only read by clients.',
  },
  snapshots: {
    claim: 'Nodes delete snapshots that were replaced.',
    misses: 'Other files that could be left over.',
  },
  answers: {
    claim: 'Every answer makes sense for its request, and every error says whether the request took effect.',
    misses: 'Wrong answers that look right. The checks of histories look for those.',
  },
  processes: {
    claim: 'No node ends by itself.',
    misses: 'Ends while a disk fails or files are damaged, because then a node may stop.',
  },
  usage: {
    claim:
      'A node uses at most 1.5 GB and 1,000 files, and does not grow while it runs for ten minutes or more.',
    misses: 'Leaks that take days. Shorter runs only show the limits.',
  },
  logs: {
    claim:
      'No log has an exception that nobody handled, or one that JavaScript throws for mistakes in a program. No node finds corrupt data unless a fault has touched its disk.',
    misses:
      'Mistakes that are logged in other words, and broken assertions. Those stop the node, which "processes" finds.',
  },
} as const satisfies Readonly<Record<string, Check>>

export type CheckName = keyof typeof CHECKS
