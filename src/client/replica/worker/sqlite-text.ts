/** A placeholder that `scripts/replica-worker.ts` replaces with SQLite's WebAssembly binary, gzipped and in base64. */
const compressed: string = ''

export default compressed
