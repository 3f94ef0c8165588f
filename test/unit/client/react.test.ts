/** The hooks on a server. test/browser/react.test.ts mounts them. */
import { createElement } from 'react'
import { renderToString } from 'react-dom/server'
import { expect, test, vi } from 'vitest'
import { useFile, useLive, useReplica, useSyncStatus } from '../../../src/client/react/index.ts'

test('react - a server renders the loading state, and starts no work', async () => {
  const work = vi.fn()
  const states = []
  function Page() {
    states.push(
      useReplica({ replica: work }, { tables: ['tasks'], owner: 'anna' }),
      useLive({ live: work }, 'SELECT 1'),
      useFile({ file: work }, { table: 'tasks', column: 'photo', key: 1 }),
      useSyncStatus(undefined).isReady,
    )
    return null
  }
  renderToString(createElement(Page))
  await new Promise(setImmediate)
  expect(states).toEqual([{}, { rows: [], isLoading: true }, { isLoading: true }, false])
  expect(work).not.toHaveBeenCalled()
})
