/**
 * `@libsql/client` loads a native module on import, which only `file:` URLs use. It is missing after an installation on
 * another platform, and bundlers lose it. The call that loads it is rewritten here, because no hook at run time could
 * reach it in a bundle whose `require` is a stub that throws.
 */

const LOAD_NATIVE = /(?<![\w$.])([\w$.]+)\(`@libsql\/\$\{([\w$]+)\}`\)/g

const LOAD_OR_DEFER = `
function __libsql(load, target) {
  try {
    return load('@libsql/' + target)
  } catch (cause) {
    const message = 'a local database needs the native module @libsql/' + target + '; connect to DATABASE_URL instead'
    return new Proxy({}, { get: () => () => { throw new Error(message, { cause }) } })
  }
}
`

export function withOptionalLibsql(script: Buffer): Buffer {
  if (!script.includes('`@libsql/${')) return script
  const source = script.toString()
  // The length stays, for source maps.
  const changed = source.replace(LOAD_NATIVE, (call, load, target) =>
    `__libsql(${load},${target})`.padEnd(call.length),
  )
  return changed === source ? script : Buffer.from(changed + LOAD_OR_DEFER)
}
