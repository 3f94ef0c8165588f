/** A browser, and a site on this machine for its pages. */
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import chromium from '@sparticuz/chromium'
import { type Browser, chromium as playwright } from 'playwright-core'

export async function startChromium(): Promise<Browser> {
  return await playwright.launch({
    args: ['--no-sandbox'],
    executablePath: await chromium.executablePath(),
  })
}

export interface SiteFile {
  readonly type: 'text/html' | 'text/javascript'
  readonly text: string
  readonly status?: number
  readonly headers?: Readonly<Record<string, string>>
}

export interface Site {
  readonly origin: string
  /** By path. Tests may change them. `/` is also what every other path gets. */
  readonly files: Map<string, SiteFile>
  close(): void
}

/** `localhost` is a secure context: pages have all features there. */
export async function startSite(files: Readonly<Record<string, SiteFile>> = {}): Promise<Site> {
  const served = new Map(Object.entries(files))
  const server = createServer(({ url = '/' }, response) => {
    const file = served.get(new URL(url, 'http://localhost').pathname) ?? served.get('/')
    response.writeHead(file?.status ?? 200, { 'content-type': file?.type ?? 'text/html', ...file?.headers })
    response.end(file?.text ?? '<!doctype html><title>Test</title>')
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return {
    origin: `http://localhost:${(server.address() as AddressInfo).port}`,
    files: served,
    close() {
      server.closeAllConnections()
      server.close()
    },
  }
}
