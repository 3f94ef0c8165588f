/** Administration of namespaces. The calls are rare, so they are JSON: the name of a method, and its arguments. */
import { ERASE_TIMEOUT_MS, type NamespaceService } from '../../api/index.ts'
import { type NetworkWriteOptions, RemoteService } from './service-call.ts'

export class RemoteNamespaces extends RemoteService implements NamespaceService {
  list: NamespaceService['list'] = (options) => this.#call('ask', ['list'], options)
  show: NamespaceService['show'] = (name, options) => this.#call('ask', ['show', name], options)
  limit: NamespaceService['limit'] = (name, changes, options) =>
    this.#call('changeKeyed', ['limit', name, changes], options)
  delete: NamespaceService['delete'] = (name, options) => this.#call('change', ['delete', name], options)
  erase: NamespaceService['erase'] = (name, { empty, ...options } = {}) =>
    this.#call('change', ['erase', name, { empty }], { timeoutMs: ERASE_TIMEOUT_MS, ...options })

  async #call<Result>(
    kind: 'ask' | 'change' | 'changeKeyed',
    call: unknown[],
    options?: NetworkWriteOptions,
  ): Promise<Result> {
    // JSON would turn NaN and Infinity into null, which removes a limit. Send them as strings instead, which the node
    // rejects.
    const exact = (_key: string, value: unknown): unknown =>
      typeof value === 'number' && !Number.isFinite(value) ? String(value) : value
    const request = new TextEncoder().encode(JSON.stringify(call, exact))
    const response = await this[kind]('namespaces', request, options)
    return JSON.parse(new TextDecoder().decode(response)).result
  }
}
