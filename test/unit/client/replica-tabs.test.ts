/**
 * Tabs that share a copy, within one process: Node has the same locks and channels as browsers. `test/browser` has real
 * tabs, which can also disappear.
 */
import { expect, test } from 'vitest'
import { type Channel, localChannel } from '../../../src/client/replica/channel.ts'
import {
  type BusMessage,
  busName,
  connectionName,
  leaderLock,
  markAlive,
  PROTOCOL,
  type ReplicaWorker,
  removalName,
  serveTabs,
  Tab,
} from '../../../src/client/replica/tabs.ts'

const until = (isTrue: () => boolean | Promise<boolean>) => expect.poll(isTrue, { interval: 5 }).toBe(true)

let copies = 0

/** A copy whose threads answer each message with their name. */
class Copy {
  readonly name = `copy ${++copies}`
  readonly threads: {
    readonly id: string
    readonly stop: (how: 'ended' | 'crashed') => void
    /** As when somebody logs out. */
    readonly remove: () => void
  }[] = []
  open = 0

  readonly startThread = (): ReplicaWorker => {
    const id = `${this.name}, thread ${this.threads.length + 1}`
    const end = Promise.withResolvers<'ended' | 'crashed'>()
    const removed = Promise.withResolvers<void>()
    let isRemoved = false
    const [ours, theirs] = localChannel()
    const attach = (channel: Channel) =>
      channel.listen(
        (message) => channel.send(`${message}: ${id}`),
        () => {},
      )
    const ready = markAlive(id).then((release) => {
      expect(++this.open, 'only one thread has the copy').toBe(1)
      attach(theirs)
      const server = serveTabs({ replicaId: this.name, worker: id, attach, onNewer: () => stop('ended') })
      void removed.promise.then(() => server.remove()).then(() => stop('ended'))
      void end.promise.then(() => {
        this.open--
        server.end()
        theirs.close()
        release()
      })
      return ours
    })
    const stop = (how: 'ended' | 'crashed') => end.resolve(how)
    const remove = () => {
      isRemoved = true
      removed.resolve()
    }
    this.threads.push({ id, stop, remove })
    // Like the worker, it ends by itself once all tabs have given it up.
    return { id, ready, ended: end.promise, stop: () => isRemoved || stop('ended') }
  }

  tab() {
    const answers: unknown[] = []
    const failures: unknown[] = []
    let channel: Channel | undefined
    const tab = new Tab({
      ...{ replicaId: this.name, startThread: this.startThread },
      onChannel(next) {
        channel = next
        next.listen(
          (answer) => answers.push(answer),
          () => {},
        )
      },
      onSilent: () => {},
      onFailure: (error) => failures.push(error),
    })
    return {
      ...{ tab, failures },
      /** Which thread answers. */
      async ask(what: string): Promise<string> {
        await until(() => {
          channel?.send(what)
          return answers.some((answer) => String(answer).startsWith(what))
        })
        return String(answers.findLast((answer) => String(answer).startsWith(what))).slice(what.length + 2)
      },
    }
  }
}

test('tabs - share one thread, and another one takes over when its tab is closed', async () => {
  const copy = new Copy()
  const tabs = [copy.tab(), copy.tab(), copy.tab()]
  await Promise.all(tabs.map(({ tab }) => tab.open()))
  for (const one of tabs) expect(await one.ask('a')).toBe(copy.threads[0]?.id)
  for (const [i, { tab }] of tabs.entries()) {
    await tab.close()
    for (const other of tabs.slice(i + 1)) {
      await until(async () => (await other.ask(`b${i}`)) === copy.threads.at(-1)?.id)
    }
  }
  expect(copy.open).toBe(0)
  expect(copy.threads).toHaveLength(3)
})

test('a thread that crashes - is replaced, but not for ever', async () => {
  const copy = new Copy()
  const one = copy.tab()
  await one.tab.open()
  for (const crashes of [1, 2, 3]) {
    await until(() => copy.threads.length === crashes && copy.open === 1)
    copy.threads.at(-1)?.stop('crashed')
  }
  await until(() => one.failures.length === 1)
  expect(one.failures).toMatchObject([{ code: 'REPLICA_FAILED' }])
  expect(copy.open).toBe(0)
})

test('a copy that was removed - ends in all tabs, and none of them makes a new one', async () => {
  const copy = new Copy()
  const tabs = [copy.tab(), copy.tab(), copy.tab()]
  await Promise.all(tabs.map(({ tab }) => tab.open()))
  for (const one of tabs) await one.ask('a')
  const removal = new BroadcastChannel(removalName(copy.name))
  const told = new Promise((resolve) => removal.addEventListener('message', resolve))
  copy.threads[0]?.remove()
  await told
  removal.close()
  await Promise.all(tabs.map(({ tab }) => tab.close())) // as `openTab` does
  await until(() => copy.open === 0)
  expect(copy.threads).toHaveLength(1)
})

test('a tab with a newer version of the app - gets the copy, and the older ones have to be loaded again', async () => {
  const copy = new Copy()
  const older = copy.tab()
  await older.tab.open()
  await older.ask('a')

  const bus = new BroadcastChannel(busName(copy.name))
  const tell = (message: BusMessage) => bus.postMessage(message)
  const isMine = Promise.withResolvers<void>()
  const end = Promise.withResolvers<void>()
  void navigator.locks.request(leaderLock(copy.name), () => {
    isMine.resolve()
    return end.promise
  })
  tell({ type: 'join', tab: 'newer', connection: 'newer', protocol: PROTOCOL + 1 })
  await isMine.promise
  expect(copy.open).toBe(0)

  bus.onmessage = (event) => {
    const message = (event as MessageEvent).data as BusMessage
    if (message.type !== 'join') return
    const port = new BroadcastChannel(connectionName(message.connection))
    port.postMessage({ worker: 'newer', protocol: PROTOCOL + 1 })
  }
  tell({ type: 'serving', worker: 'newer' })
  await until(() => older.failures.length === 1)
  expect(older.failures).toMatchObject([{ code: 'REPLICA_PAGE_OUTDATED' }])
  bus.close()
  end.resolve()
})
