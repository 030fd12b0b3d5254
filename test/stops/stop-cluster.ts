/**
 * Runs the real `SafeStop` of every node of a ring, on a network that delivers one message at a time
 * in an order that the test chooses. Gossip shows all nodes as up until the test says otherwise.
 */
import { assertDefined } from '../../src/base/assert.ts'
import { BUILD_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import type { Random } from '../../src/base/random.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { encodeBuild } from '../../src/cluster/changes/wire/build-metadata.ts'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import type { RingView } from '../../src/reports/ring-view.ts'
import { SafeStop } from '../../src/stops/safe-stop.ts'
import type { Evidence, GossipView, MemberView } from '../../src/gossip/view.ts'
import { hostIdFor } from '../cluster/fixture.ts'

const NOW = 1_000_000
const CURRENT_BUILD = {
  key: BUILD_METADATA_KEY,
  version: 1,
  value: encodeBuild({ version: 'test', commit: null, featureLevel: MAX_FEATURE_LEVEL }),
}

/** One run of an agent. */
interface Process {
  readonly safeStop: SafeStop
  state: 'running' | 'stopping' | 'ended'
}

interface Message {
  readonly deliver: () => void
  /** Loses the message, so that its call times out. */
  readonly drop: () => void
}

export class StopCluster {
  readonly names: readonly string[]
  /** The nodes whose stop was approved, and that have not restarted. */
  readonly stopped = new Set<string>()
  readonly inFlight: Message[] = []
  /** Every call so far. */
  readonly calls: { readonly from: string; readonly to: string }[] = []
  isLinkOpen: (from: string, to: string) => boolean = () => true
  isStoreAnswering: (name: string) => boolean = () => true
  servesCoordinator: (name: string, hostId: string) => boolean = () => true
  /** What `observer` has in its gossip about a member, where that differs from a healthy member. */
  getGossip: (observer: string, member: string) => Partial<MemberView> = () => ({})
  getEvidence: (observer: string, member: string) => readonly string[] = () => []
  getRecord: (observer: string) => EncodedRecord
  private readonly processes = new Map<string, Process>()

  constructor(encoded: EncodedRecord) {
    this.getRecord = () => encoded
    this.names = encoded.record.members.map(({ name }) => name).sort()
    for (const name of this.names) this.restart(name)
  }

  /** Ends the node's process, if it has one, and starts another. */
  restart(name: string): void {
    this.end(name)
    this.stopped.delete(name)
    const process: Process = {
      state: 'running',
      safeStop: new SafeStop({
        self: () => hostIdFor(name),
        view: () => this.createView(name),
        ring: () => this.createRingView(name),
        recent: () => ({ now: NOW, lockTtl: 5000, evidence: (id) => this.listEvidence(name, id) }),
        isStopping: () => process.state !== 'running',
        servesCoordinator: (hostId) => this.servesCoordinator(name, hostId),
        probeStore: () => Promise.resolve(this.isStoreAnswering(name)),
        call: (to, method, body) => this.call(process, name, to, method, body),
      }),
    }
    this.processes.set(name, process)
  }

  end(name: string): void {
    const process = this.processes.get(name)
    if (process !== undefined) process.state = 'ended'
  }

  /** @returns the codes of the objections; none if the stop was approved */
  async requestStop(name: string): Promise<string[]> {
    const process = this.getProcess(name)
    const objections = await process.safeStop.stopIfSafe(() => {
      if (process.state !== 'running') return
      process.state = 'stopping'
      this.stopped.add(name)
    })
    return objections.map(({ code }) => code)
  }

  async check(name: string): Promise<string[]> {
    return (await this.getProcess(name).safeStop.check()).map(({ code }) => code)
  }

  /** Delivers or drops a random message, and lets its recipient react. */
  async step(random: Random, action: keyof Message = 'deliver'): Promise<void> {
    if (this.inFlight.length > 0)
      this.inFlight.splice(random.int(this.inFlight.length), 1)[0]?.[action]()
    await new Promise(setImmediate)
  }

  /** Delivers all messages in a random order, and returns the result of the calls that wait for them. */
  async settle<T>(random: Random, result: Promise<T>): Promise<T> {
    do await this.step(random)
    while (this.inFlight.length > 0)
    return result
  }

  private getProcess(name: string): Process {
    return assertDefined(this.processes.get(name), name)
  }

  private call(caller: Process, from: string, to: string, method: string, body: Uint8Array) {
    this.calls.push({ from, to })
    return new Promise<Uint8Array>((resolve, reject) => {
      const drop = (): void => reject(new Error('timed out'))
      const deliver = (): void => {
        const callee = this.getProcess(to)
        if (callee.state === 'ended' || !this.isLinkOpen(from, to)) return drop()
        callee.safeStop.answer(method, body).then((reply) => {
          if (callee.state === 'ended') drop()
          else this.inFlight.push({ deliver: () => resolve(reply), drop })
        }, drop)
      }
      if (caller.state === 'ended') drop()
      else this.inFlight.push({ deliver, drop })
    })
  }

  private createView(observer: string): GossipView {
    const members = this.names.map((name) => {
      const identity = { hostId: hostIdFor(name), name, address: name, self: name === observer }
      const { facts = [], ...gossip } = this.getGossip(observer, name)
      // Of two entries with one key, the first counts.
      const state = { liveness: 'up', gone: null, since: 0, facts: [...facts, CURRENT_BUILD] }
      return { ...identity, role: 'storing', ...state, ...gossip }
    })
    return { self: hostIdFor(observer), members } as unknown as GossipView
  }

  private createRingView(observer: string): RingView {
    const ring = { current: this.getRecord(observer), peers: [], blockedChanges: [] }
    return ring as unknown as RingView
  }

  private listEvidence(observer: string, hostId: string): Evidence[] {
    const member = this.names.find((name) => hostIdFor(name) === hostId) ?? ''
    return this.getEvidence(observer, member).map((kind) => {
      return { time: NOW - 60_000, kind, by: observer, phi: null, detail: '' }
    })
  }
}
