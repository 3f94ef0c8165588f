import { expect, test } from 'vitest'
import { DebrosError } from '../../../../src/base/index.ts'
import { RemoteNamespaces } from '../../../../src/client/services/network-namespaces.ts'

test('client namespaces - an older node is told apart from other failures', async () => {
  const list = (code) => {
    const link = { call: () => Promise.reject(new DebrosError(code, 'no')) }
    return new RemoteNamespaces({ link: () => link, namespace: 'default', timeoutMs: 100 }).list()
  }
  await expect(list('RPC_METHOD_UNKNOWN')).rejects.toThrow('upgrade the node')
  await expect(list('NOT_AUTHORIZED')).rejects.toMatchObject({ code: 'NOT_AUTHORIZED', message: 'no' })
})
