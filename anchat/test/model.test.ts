/** Random typing, room changes, failed commands, drops and reloads, against what the user has seen. */
import { expect, test } from 'vitest'
import { createPrng } from '../../src/base/index.ts'
import { type Fate, TestDevice, useCluster } from './devices.ts'

const STEPS = 60
const SEEDS = Array.from({ length: process.env.ALL_RUNS ? 40 : 3 }, (_, i) => i + 1)

useCluster()

test.for(SEEDS)(
  'a message ends once in the room where it was typed, or is shown there as failed (seed %i)',
  { tags: 'ci' },
  async (seed) => {
    const random = createPrng(seed)
    const faults = random.fork()
    const [open, secret, strict, foreign] = ['open', 'secret', 'strict', 'foreign'].map(
      (name) => name + seed,
    ) as [string, string, string, string]
    const [anna, bert] = [new TestDevice('anna'), new TestDevice('bert')]
    const invite = `/invite ${anna.wallet.address}`
    await bert.type(
      `/create ${foreign}`,
      `/create ${open}`,
      `/private ${secret}`,
      invite,
      `/private ${strict}`,
      invite,
    )
    await anna.type(`/join ${secret}`, `/join ${strict}`, `/msg ${bert.wallet.address}`, `/join ${open}`)
    const direct = anna.chat(bert.wallet.address)!.name

    /** By room, in the order of typing. */
    const typed = new Map<string, string[]>()
    let count = 0
    const write = (room = anna.session.current.name, prefix = ''): void => {
      const text = `m${count++}`
      if (anna.session.submit(prefix + text)) typed.set(room, [...(typed.get(room) ?? []), text])
    }
    const flaky = (isWrite: boolean): Fate =>
      faults.pick(
        isWrite ? ['fine', 'down', 'reply lost', 'late'] : ['fine', 'fine', 'fine', 'fine', 'fine', 'down'],
      )
    const actions: (() => unknown)[] = [
      ...Array(6).fill(() => write()),
      () => write(direct, `/msg ${bert.wallet.address} `),
      () => anna.session.select(random.pick(anna.session.rooms)),
      () => void anna.session.submit(`/join ${random.pick([open, secret, strict])}`),
      // These fail. The last would post in public, if its messages went to the room that has the name.
      () =>
        void anna.session.submit(random.pick(['/join nowhere', '/join ?', '/oops', `/private ${foreign}`])),
      () => Object.assign(anna, { fate: random.pick([() => 'fine', () => 'down', flaky, flaky]) }),
      () => void anna.reload(),
      () => anna.late.shift()?.(),
      () => bert.type(`/join ${random.pick([open, secret])}`, 'other'),
      ...Array(2).fill(() => new Promise((resolve) => setTimeout(resolve, random.pick([1, 10, 60])))),
    ]
    for (let step = 0; step < STEPS; step++) {
      await random.pick(actions)()
      if (step === STEPS / 2) await bert.type(`/join ${strict}`, `/kick ${anna.wallet.address}`)
    }
    anna.fate = () => 'fine'
    await expect.poll(() => anna.session.outbox.posts.filter(({ failure }) => !failure)).toEqual([])
    for (const apply of anna.late) await apply()
    await Promise.all([anna.reload(), bert.type(`/msg ${anna.wallet.address}`)])

    await bert.reload()
    for (const name of new Set([open, secret, strict, foreign, direct, ...typed.keys()])) {
      while (bert.chat(name)?.hasOlder) await bert.chat(name)?.older()
      const sent = bert.messages(name).filter((text) => text !== 'other')
      const failed = anna.session.outbox
        .postsIn(name)
        .flatMap(({ kind, text }) => (kind === 'text' ? [text] : []))
      expect([...sent, ...failed], name).toEqual(typed.get(name) ?? [])
      if (failed.length > 0) expect(anna.chat(name), name).toBeDefined()
      if ([open, secret, direct].includes(name)) expect(failed, name).toEqual([])
    }
    expect(bert.messages(foreign)).toEqual([])
  },
)
