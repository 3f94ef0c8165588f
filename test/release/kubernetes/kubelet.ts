/**
 * Stands in for the scheduler, the kubelet and cluster DNS. Every pod gets a new address. Where a kubelet would restart a
 * node, because it has exited or fails a probe, this one fails the test.
 */
import assert from 'node:assert/strict'
import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Network } from '../../faults/suite/network.ts'
import { type ControlPlane, NAMESPACE } from './control-plane.ts'
import { Pod } from './pod.ts'
import { run } from './tools.ts'

const HOSTS = 80
const ROUND_MS = 500

export class Kubelet {
  /** Names of pods that stay pending. */
  readonly unschedulable = new Set<string>()
  /** All pods that were ever started, by uid. */
  readonly started = new Map<string, Pod>()
  readonly #plane: ControlPlane
  readonly #directory: string
  #objects = new Map()

  constructor(plane: ControlPlane, directory: string) {
    this.#plane = plane
    this.#directory = directory
    mkdirSync(join(directory, 'dns'))
  }

  static createNetwork(): void {
    new Network(HOSTS)
  }

  /** The running pods of StatefulSets. */
  get nodes(): Pod[] {
    return [...this.started.values()].filter((pod) => pod.running && pod.spec.subdomain)
  }

  async run(): Promise<never> {
    const { api } = this.#plane
    for (; ; await sleep(ROUND_MS)) {
      const { items } = await api('pods')
      this.#objects = new Map(items.map((object) => [object.metadata.uid, object]))
      for (const object of items) {
        const { name, uid } = object.metadata
        if (this.started.has(uid) || this.unschedulable.has(name)) continue
        const binding = { metadata: { name, uid }, target: { name: 'machine' } }
        // It may have been deleted since.
        if (!(await api(`pods/${name}/binding`, 'POST', binding).catch(() => false))) continue
        assert.ok(this.started.size < HOSTS, 'no addresses are left')
        const pod = new Pod(object, this.started.size + 1, this.#directory)
        this.started.set(uid, pod)
        void this.#supervise(uid, pod)
      }
      await this.#publishNames()
    }
  }

  async #supervise(uid: string, pod: Pod): Promise<void> {
    const { api } = this.#plane
    const isWanted = () => this.#objects.has(uid) && !this.#objects.get(uid).metadata.deletionTimestamp
    const report = async (phase: string, ready: boolean) => {
      pod.ready = ready
      const conditions = [{ type: 'Ready', status: ready ? 'True' : 'False', lastTransitionTime: new Date() }]
      const patch = { metadata: { uid }, status: { phase, conditions } }
      await api(`pods/${pod.id}/status`, 'PATCH', patch).catch(() => {}) // deleted by force
    }
    const watch = async (kind: 'startup' | 'liveness' | 'readiness') => {
      const { periodSeconds, failureThreshold } = pod.container[`${kind}Probe`]
      for (let failures = 0; isWanted(); await sleep(1_000 * periodSeconds)) {
        failures = (await pod.probe(kind)) ? 0 : failures + 1
        if (!isWanted() || (kind === 'startup' && failures === 0)) return
        if (kind !== 'readiness') assert.ok(failures < failureThreshold, `${pod.id} fails its ${kind} probe`)
        else if (failures === (pod.ready ? failureThreshold : 0)) await report('Running', !pod.ready)
      }
    }

    await pod.start(this.#plane)
    await report('Running', false)
    if (pod.spec.restartPolicy === 'Never') {
      return await report((await pod.exit()) === 0 ? 'Succeeded' : 'Failed', false)
    }
    void watch('startup').then(() => Promise.all([watch('liveness'), watch('readiness')]))
    for (; isWanted(); await sleep(ROUND_MS)) assert.ok(pod.running, `${pod.id} has exited\n${pod.output}`)
    pod.ready = false
    if (this.#objects.get(uid)?.metadata.deletionGracePeriodSeconds > 0) {
      await pod.exec(...pod.container.lifecycle.preStop.exec.command)
      assert.equal(await pod.stop(), 0, pod.output)
    }
    // A deletion by force stands for a lost machine, which does not even close its connections.
    await run('ip', ['link', 'set', `link${pod.host}`, 'down'])
    await pod.kill()
    await api(`pods/${pod.id}`, 'DELETE', { gracePeriodSeconds: 0, preconditions: { uid } }).catch(() => {})
  }

  async #publishNames(): Promise<void> {
    const lines = ['127.0.0.1 localhost']
    for (const { metadata, spec } of (await this.#plane.api('services')).items) {
      for (const pod of this.nodes) {
        const { hostname, subdomain } = pod.spec
        const isSelected = Object.entries(spec.selector).every(([key, value]) => pod.labels[key] === value)
        const hasName = isSelected && spec.clusterIP === 'None' && subdomain === metadata.name
        if (hasName && (pod.ready || spec.publishNotReadyAddresses))
          lines.push(`${pod.address} ${hostname}.${subdomain}.${NAMESPACE}.svc.cluster.local`)
      }
    }
    const file = join(this.#directory, 'dns/hosts')
    writeFileSync(`${file}.new`, `${lines.join('\n')}\n`)
    renameSync(`${file}.new`, file)
  }
}
