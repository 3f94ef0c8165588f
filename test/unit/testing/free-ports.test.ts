import { Server } from 'node:net'
import { expect, test, vi } from 'vitest'

const MODULE = '../../../src/testing/free-ports.ts'

test('free ports - none is given twice, here or to other runs of the tests', async () => {
  const allocators = []
  // Each copy of the module stands for a process.
  for (const copy of [1, 2, 3]) allocators.push(await import(/* @vite-ignore */ `${MODULE}?copy=${copy}`))
  const calls = allocators.flatMap(({ freePorts }) => Array.from({ length: 50 }, () => freePorts(6)))
  expect(new Set((await Promise.all(calls)).flat()).size).toBe(900)
})

test('free ports - an error of the system is thrown, and the next call works', async () => {
  const { freePorts } = await import(/* @vite-ignore */ `${MODULE}?copy=4`)
  using _ = vi.spyOn(Server.prototype, 'listen').mockImplementationOnce(function () {
    process.nextTick(() => this.emit('error', Object.assign(new Error('too many files'), { code: 'EMFILE' })))
    return this
  })
  await expect(freePorts(2)).rejects.toThrow('too many files')
  expect(await freePorts(1)).toEqual([expect.any(Number)])
})
