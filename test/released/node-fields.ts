/** Runs a small cluster of a build's exported `Node`, and lists the fields that a host can read. */
import { getOrCompute } from '../../src/base/cache.js'
import type * as Core from '../../src/entry/core.js'
import type { Effect, Node, NodeCommand, NodeEvent } from '../../src/entry/core.js'

type Build = Pick<typeof Core, 'Node' | 'Random' | 'createGossipSettings'>

const STEP_MS = 100
const PHASE_MS = 30_000
/** Matches a key that is data, such as a host ID, and not a field name. */
const DATA_KEY = /^\d/
const ITEMS = '[]'

function getHostId(number: number): string {
  return `00000000-0000-4000-8000-00000000000${number}`
}

function getAddress(number: number): string {
  return `10.0.0.${number}:7946`
}

/** The fields seen so far, each with those below it. The items of a collection share `ITEMS`. */
type FieldTree = Map<string, FieldTree>

function collectFields(value: unknown, name: string, parent: FieldTree): void {
  if (value === undefined) return
  const fields = getOrCompute(parent, name, () => new Map())
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return
  if (Array.isArray(value) || value instanceof Map || value instanceof Set)
    for (const item of value.values()) collectFields(item, ITEMS, fields)
  // The fields of a class instance may be private, which cannot be seen at run time.
  else if (Object.getPrototypeOf(value) === Object.prototype)
    for (const [key, field] of Object.entries(value))
      collectFields(field, DATA_KEY.test(key) ? ITEMS : key, fields)
}

function listPaths(fields: FieldTree, prefix = ''): string[] {
  return [...fields].flatMap(([name, below]) => {
    const path = prefix === '' || name === ITEMS ? prefix + name : `${prefix}.${name}`
    return [path, ...listPaths(below, path)]
  })
}

function readPublicData(node: Node, now: number): Record<string, unknown> {
  const { record, namedRecord, records, lockStanding } = node
  return {
    record,
    namedRecord,
    records,
    lockStanding,
    'view()': node.view(now),
    'status()': node.status(now),
    'ringView()': node.ringView(),
    'counters()': node.counters(),
    'queues()': node.queues(),
    'seeds()': node.seeds(),
    'lastWords()': node.lastWords(),
    'identityOf()': node.identityOf(node.self),
    'evidence()': node.evidence(getHostId(3)),
  }
}

/** Hosts nodes in virtual time, with an instant network and disk. */
class Cluster {
  readonly fields: FieldTree = new Map()
  private readonly nodes = new Map<string, Node>()
  private readonly build: Build
  private now = 0

  constructor(build: Build) {
    this.build = build
  }

  start(number: number, overrides: Parameters<Build['createGossipSettings']>[1] = {}): void {
    const { Node, Random, createGossipSettings } = this.build
    const address = getAddress(number)
    const options = {
      settings: createGossipSettings('lan', overrides),
      cluster: 'test',
      hostId: getHostId(number),
      name: `n${number}`,
      address,
      dc: 'dc1',
      rack: 'rack1',
      restored: null,
      wall: 1e12 + this.now,
      random: Random.from(number),
      tokens: 4,
      expect: 3,
      keepsData: true,
    }
    this.nodes.set(address, new Node(options, this.now))
    this.command(number, { kind: 'seeds', addresses: [getAddress(1)] })
    this.command(number, { kind: 'start' })
  }

  crash(number: number): void {
    this.nodes.delete(getAddress(number))
  }

  /** Runs the other nodes while these stand still. */
  pause(numbers: readonly number[]): void {
    const all = new Map(this.nodes)
    for (const number of numbers) this.crash(number)
    this.run()
    for (const [address, node] of all) this.nodes.set(address, node)
  }

  command(number: number, command: NodeCommand): void {
    this.call(getAddress(number), (node) => node.command(command, this.now))
  }

  /** Lets the last change take effect, and reads every node once per second. */
  run(duration = PHASE_MS): void {
    for (const end = this.now + duration; this.now < end; this.now += STEP_MS)
      for (const [address, node] of this.nodes) {
        if (node.wakeAt <= this.now) this.call(address, () => node.wake(this.now))
        if (this.now % 1000 !== 0) continue
        for (const [name, value] of Object.entries(readPublicData(node, this.now)))
          collectFields(value, name, this.fields)
      }
  }

  private call(address: string, input: (node: Node) => readonly Effect<NodeEvent>[]): void {
    const pending = [{ address, input }]
    for (const { address: from, input: apply } of pending) {
      const node = this.nodes.get(from)
      for (const effect of node ? apply(node) : [])
        if (effect.kind === 'event')
          collectFields(effect.event, `event(${effect.event.kind})`, this.fields)
        else if (effect.kind === 'persist')
          pending.push({ address: from, input: (to) => to.stored(effect.ticket, true, this.now) })
        else {
          const via = effect.kind === 'send' ? 'datagram' : 'stream'
          pending.push({
            address: effect.to,
            input: (to) => to.receive(from, effect.bytes, via, this.now),
          })
        }
    }
  }
}

/** Returns a ring of three with a keyspace, a setting and a lock. */
function createCluster(build: Build): Cluster {
  const cluster = new Cluster(build)
  for (const number of [1, 2, 3]) cluster.start(number)
  cluster.run()
  const changes = [
    {
      kind: 'create',
      name: 'shop',
      replication: { kind: 'simple', factor: { all: 3, transient: 0 } },
    },
    { kind: 'configure', name: 'app.schema', value: '7' },
  ] as const
  for (const wish of changes) cluster.command(1, { kind: 'intend', wish })
  cluster.command(1, { kind: 'lock.acquire', claims: [{ claim: 1, name: 'nightly', note: '' }] })
  cluster.run()
  return cluster
}

/** Nodes crash before the join of the fourth is decided, so that it waits for them. */
function listFieldsOfBlockedJoin(build: Build, crashed: readonly number[]): string[] {
  const cluster = createCluster(build)
  cluster.start(4)
  cluster.run(5 * STEP_MS)
  for (const number of crashed) cluster.crash(number)
  cluster.run()
  return listPaths(cluster.fields)
}

/** One node hears from neither peer for a while, so that its reports of them are doubtful. */
function listFieldsOfIsolation(build: Build): string[] {
  const cluster = createCluster(build)
  cluster.pause([2, 3])
  cluster.run()
  return listPaths(cluster.fields)
}

/** Returns sorted paths such as `record.record.locks.since` and `event(member.up).hostId`. */
export function listNodeFields(build: Build): string[] {
  const cluster = createCluster(build)
  // No host streams rows, so this join stays in progress.
  cluster.start(4)
  cluster.run()
  cluster.crash(3)
  cluster.run()
  // The probes of this node fail late, so that an overdue heartbeat raises its suspicion.
  cluster.start(5, { relayWait: 60_000, suspicionFactor: 10 })
  cluster.run()
  // The ring freezes and thaws.
  cluster.pause([1, 2])
  cluster.run()
  const blocked = [[4], [2, 3]].flatMap((crashed) => listFieldsOfBlockedJoin(build, crashed))
  return [
    ...new Set([...listPaths(cluster.fields), ...blocked, ...listFieldsOfIsolation(build)]),
  ].sort()
}
