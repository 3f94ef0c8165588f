import { expect, test } from 'vitest'
import { InstanceMemory } from '../../../../src/sql/sqlite/wasm.ts'

test('a name is read anew when its address is reused', () => {
  const memory = new InstanceMemory(new WebAssembly.Memory({ initial: 1 }))
  // In Latin-1, 'Ã©' has the bytes that 'é' has in UTF-8.
  for (const name of ['id', 'id', 'idea', 'id', 'ID', '', 'Ã©', 'é', 'x'.repeat(100), 'x']) {
    memory.writeString(64, name)
    expect(memory.name(64)).toBe(name)
  }
})
