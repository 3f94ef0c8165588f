/** rqlite's HTTP API on one node, named as in its documentation. */
import { setTimeout as sleep } from 'node:timers/promises'
import { type Answer, type Ask, ask } from './http.ts'

const PATIENCE_MS = 60_000

/** Text is sent unchanged, anything else as JSON. */
type Body = string | readonly unknown[]

/** The parts of the response document that tests inspect. */
export interface Document {
  readonly results: readonly Record<string, unknown>[]
  readonly error?: string
  readonly sequence_number?: number
  readonly raft_index?: number
  readonly time?: number
}

export class Api {
  readonly url: string

  constructor(node: { readonly url: string }) {
    this.url = node.url
  }

  ask(path: string, options?: Ask): Promise<Answer> {
    return ask(this.url + path, options)
  }

  post(path: string, body: Body, headers?: Readonly<Record<string, string>>): Promise<Answer> {
    return this.ask(path, { method: 'POST', body: textOf(body), ...(headers && { headers }) })
  }

  /** Returns the text of the document. `parameters` is the query string. Any status but 200 fails the test. */
  execute(statements: Body, parameters = ''): Promise<string> {
    return this.#text('/db/execute', statements, parameters)
  }

  query(statements: Body, parameters = ''): Promise<string> {
    return this.#text('/db/query', statements, parameters)
  }

  request(statements: Body, parameters = ''): Promise<string> {
    return this.#text('/db/request', statements, parameters)
  }

  /**
   * Like `execute`, but repeats the request while the cluster has no leader, which means that nothing was done. Use it
   * after the death of a leader: on a busy machine, an election can take longer than a node waits.
   */
  async patient(path: string, statements: Body): Promise<string> {
    const deadline = performance.now() + PATIENCE_MS
    for (;;) {
      const { status, text } = await this.post(path, statements)
      if (status === 200) return text
      if (status !== 503 || performance.now() > deadline) throw new Error(`${path}: ${status} ${text}`)
      await sleep(50)
    }
  }

  /** The rows of one SELECT. */
  async rows(sql: string, parameters = ''): Promise<readonly (readonly unknown[])[]> {
    const { results } = documentOf(await this.query([sql], parameters))
    const values = results[0]?.values
    if (results[0] === undefined || 'error' in results[0]) throw new Error(JSON.stringify(results))
    return (values ?? []) as readonly (readonly unknown[])[] // a result with rows
  }

  /** Returns `/status`, or the part at a key. */
  // biome-ignore lint/suspicious/noExplicitAny: a document whose shape is what the tests are about
  async status(key?: string): Promise<any> {
    const { text } = await this.ask(key === undefined ? '/status' : `/status?key=${key}`)
    return JSON.parse(text)
  }

  async #text(path: string, body: Body, parameters: string): Promise<string> {
    // Errors have one form, unless the test asks for another. The first of two equal parameters counts.
    const answer = await this.post(`${path}?${parameters}&errors=v1`, body)
    if (answer.status !== 200) throw new Error(`${path}: ${answer.status} ${answer.text}`)
    return answer.text
  }
}

/** Returns one of the counters of `/debug/vars`. */
export async function counter(node: { readonly url: string }, group: string, name: string): Promise<number> {
  const { text } = await new Api(node).ask(`/debug/vars?key=${group}`)
  return JSON.parse(text)[group][name]
}

export function documentOf(text: string): Document {
  return JSON.parse(text) as Document // an unexpected shape fails the test
}

function textOf(body: Body): string {
  return typeof body === 'string' ? body : JSON.stringify(body)
}
