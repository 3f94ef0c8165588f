/** In Node, loads the code for a SOCKS5 proxy. Browsers and other runtimes have their own proxy settings. */
export async function loadProxy(): Promise<typeof import('../base/proxy/index.ts') | undefined> {
  const { DEBROS_SOCKS_PROXY, ANYONE_SOCKS5 } = globalThis.process?.env ?? {}
  return DEBROS_SOCKS_PROXY || ANYONE_SOCKS5 ? await import('../base/proxy/index.ts') : undefined
}
