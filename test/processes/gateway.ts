/** A gateway in its own process: `bin/gateway` as a user starts it. */
import { fileURLToPath } from 'node:url'
import { ServerProcess } from './server.ts'

export const GATEWAY_PROGRAM = fileURLToPath(new URL('../../bin/gateway', import.meta.url))

export class GatewayProcess extends ServerProcess {
  readonly url: string
  readonly #port: number

  constructor(port: number) {
    super(`gateway ${port}`, '')
    this.url = `http://127.0.0.1:${port}`
    this.#port = port
  }

  /** Starts it as `make run-gateway` does. Resolves when it answers. */
  async start(env: Readonly<Record<string, string>>, args: readonly string[] = []): Promise<void> {
    const address = ['--addr', `127.0.0.1:${this.#port}`]
    this.launch(GATEWAY_PROGRAM, [...address, ...args], {
      env: { ...process.env, GATEWAY_REQUIRE_AUTH: 'local', ...env },
    })
    await this.until('it answers', async () => (await this.ask('/v1/health').catch(() => undefined))?.ok)
  }

  ask(path: string, init?: RequestInit): Promise<Response> {
    return fetch(this.url + path, init)
  }
}
