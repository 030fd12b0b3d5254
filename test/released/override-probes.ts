/**
 * For each place in which a released build read a member that has been renamed since, a use of the
 * library that gets there.
 */
import { CorruptRowError, mayBeSingleRowFailure, type Span } from '../../src/base/storage.js'
import { NO_RING_OR_LOCKS } from '../../src/node/restored-state.js'
import { ALL_ROWS } from '../../src/features/kv/core/row.js'
import { createGossipSettings, Node, Random, type NodeOptions } from '../../src/entry/core.js'
import { ClusterView, DataPlane, encodeRowEntry } from '../../src/entry/data-plane.js'
import { HybridClock, RpcError, VersionedStore } from '../../src/entry/data-plane.js'
import { MemoryStorage, StorageError } from '../../src/index.js'
import { bootstrapRing, hostIdFor, withKeyspace } from '../cluster/fixture.js'

export type Constructor = new (...args: never[]) => object

export interface Probe {
  readonly className: string
  readonly base: Constructor
  /** The released name. */
  readonly member: string
  /** The current name, if the probe reads that too. */
  readonly successor?: string
  /** Matches the names of the released functions whose reads this probe stands for. */
  readonly readers: RegExp
  /** If the member was a field, the value with which the subclass redeclares it. */
  readonly fieldValue?: unknown
  /** @param forgetReads discounts the reads that the probe's preparation has caused */
  run(subclass: Constructor, forgetReads: () => void): unknown
}

type ProbeOf<Class> = Pick<Probe, 'member' | 'successor' | 'readers' | 'fieldValue'> & {
  run(subclass: Class, forgetReads: () => void): unknown
}

function defineProbes<Class extends Constructor>(
  className: string,
  base: Class,
  probes: readonly ProbeOf<Class>[],
): Probe[] {
  return probes.map((probe) => ({ ...probe, className, base }))
}

const SELF = hostIdFor('n1')
const PEER = hostIdFor('n2')
const WALL_TIME = 1e12
const RING = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
const RECORD = { ...RING.record, features: 4 }
const ZERO_TIME = { millis: 0, counter: 0 }
const ROW = { keyspace: 'shop', key: Uint8Array.of(1), value: Uint8Array.of(2) }
const PUT = { ...ROW, level: 'QUORUM', seen: ZERO_TIME } as const
const STAMP = { millis: WALL_TIME, counter: 0, hostId: PEER }
const ENTRY = encodeRowEntry({ ...ROW, stamp: STAMP })

function createNode(subclass: typeof Node, options: Partial<NodeOptions> = {}): Node {
  const identity = { hostId: SELF, name: 'n1', address: '10.0.0.1:7946', dc: 'dc1', rack: 'rack1' }
  const environment = { settings: createGossipSettings('lan'), random: Random.from(1) }
  const ring = { cluster: 'test', tokens: 4, expect: 1, restored: null, wall: WALL_TIME }
  return new subclass({ ...identity, ...environment, ...ring, ...options }, 0)
}

/** Runs a node alone, and returns when it is granted a lock; undefined if not within a minute. */
export function measureFirstLockGrant(subclass: typeof Node): number | undefined {
  const node = createNode(subclass)
  const claims = [{ claim: 1, name: 'job', note: '' }]
  const effects = [
    ...node.command({ kind: 'start' }, 0),
    ...node.command({ kind: 'lock.acquire', claims }, 0),
  ]
  for (let now = 0; now < 60_000; now += 100) {
    effects.push(...node.wake(now))
    for (let effect = effects.shift(); effect !== undefined; effect = effects.shift())
      if (effect.kind === 'persist') effects.push(...node.stored(effect.ticket, true, now))
      else if (effect.kind === 'event' && effect.event.kind === 'lock.granted') return now
  }
  return undefined
}

/** Starts a node whose first record already hands its vote on locks over to another node. */
function startDuringLockHandover(subclass: typeof Node): void {
  const locks = { since: RECORD.epoch, voters: [PEER], before: [SELF], began: 1, resets: 0 }
  const record = { ...RING, record: { ...RECORD, locks } }
  const node = createNode(subclass, { restoredRing: { ...NO_RING_OR_LOCKS, record } })
  node.command({ kind: 'start' }, 0)
}

/** Returns the view of a node that has a ring, and reaches its peer only through a relay. */
function createView(subclass: typeof Node): ClusterView {
  const record = { ...RING, record: RECORD }
  class RelayingNode extends subclass {
    override isPresent(): boolean {
      return true
    }

    override findRelays(_hostId: string, canRelay?: (relay: string) => boolean): string[] {
      return [hostIdFor('n3')].filter((relay) => canRelay?.(relay))
    }
  }
  const node = createNode(RelayingNode, { restoredRing: { ...NO_RING_OR_LOCKS, record } })
  return new ClusterView(node, SELF, 'dc1')
}

function createPlane(subclass: typeof DataPlane): DataPlane<string> {
  const ring = { self: SELF, dc: 'dc1', record: RECORD, history: [RECORD], trusted: true }
  return new subclass({ ...ring, isPresent: () => true }, { at: (now) => WALL_TIME + now })
}

/** Starts a write, and answers the timestamp query that precedes it. */
function startWrite(subclass: typeof DataPlane): void {
  const plane = createPlane(subclass)
  const started = plane.put(PUT, 9, 1)
  const reply = { answer: { kind: 'row', value: null }, moment: ZERO_TIME } as const
  const effects = started.kind === 'begun' ? [...started.effects] : []
  for (const effect of effects)
    if (effect.kind === 'read') effects.push(...plane.found(effect.ticket, null, 1))
    else if (effect.kind === 'call' && effect.request.ask.kind === 'read')
      effects.push(...plane.replied(effect.call, reply, 1))
    else if (effect.kind === 'call' && effect.request.ask.kind === 'moment')
      effects.push(
        ...plane.replied(
          effect.call,
          { ...reply, answer: { kind: 'moment', latest: ZERO_TIME } },
          1,
        ),
      )
}

/** A store in which the row of `ENTRY` is corrupt. */
class CorruptStorage extends MemoryStorage {
  override get(key: Uint8Array): Promise<Uint8Array | undefined> {
    const isCorrupt = Buffer.compare(key, ENTRY.key) === 0
    return isCorrupt ? Promise.reject(new CorruptRowError(key, 'corrupt')) : super.get(key)
  }

  override async *scan(span: Span): ReturnType<MemoryStorage['scan']> {
    if (span === ALL_ROWS) throw new CorruptRowError(ENTRY.key, 'corrupt')
    yield* super.scan(span)
  }
}

const declareLost = (): Promise<'lost'> => Promise.resolve('lost')

const FORGETFUL = { member: 'isForgetful', successor: 'hasEphemeralMembers' }
const KEEPS = { member: 'keeps', successor: 'getStoreKind' }
const MUTE = { member: 'isMute', successor: 'hasUnusableDisk' }
const SAW = { member: 'saw', successor: 'observeTimestamp' }
const KEY_OF = { member: 'keyOf', successor: 'getStorageKey' }
const ASK = { member: 'ask', successor: 'startInternal' }

export const PROBES: readonly Probe[] = [
  ...defineProbes('Node', Node, [
    { ...FORGETFUL, readers: /acquireInitialState|seat/, run: measureFirstLockGrant },
    { ...FORGETFUL, readers: /reconfigure/, run: startDuringLockHandover },
    {
      ...KEEPS,
      readers: /isAwaitingDiskConfirmation/,
      run: (subclass) => createNode(subclass).isAwaitingDiskConfirmation,
    },
    { ...KEEPS, readers: /keepsRows|storesRows/, run: (node) => createView(node).keepsRows(PEER) },
    { ...KEEPS, readers: /findRelays/, run: (node) => createView(node).findRelays(PEER) },
    {
      ...MUTE,
      readers: /givesRows|canServeRows|getReplicaState/,
      run: (node) => createView(node).givesRows(PEER),
    },
    { ...MUTE, readers: /isNonVoting/, run: (node) => createView(node).isNonVoting },
    {
      member: 'isCurrent',
      successor: 'isUpToDate',
      readers: /isBehind/,
      run: (node) => createView(node).isBehind(PEER),
    },
    {
      member: 'said',
      successor: 'getMetadata',
      readers: /said|getMetadata/,
      run: (node) => createView(node).said('a'),
    },
  ]),

  ...defineProbes('DataPlane', DataPlane, [
    { ...SAW, readers: /put/, run: (plane) => createPlane(plane).put(PUT, 9, 1) },
    { ...SAW, readers: /stamped/, run: (plane) => createPlane(plane).stamped(PUT, 1) },
    {
      ...SAW,
      readers: /called/,
      run(plane) {
        const ask = { kind: 'write', entry: ENTRY } as const
        createPlane(plane).called('n2', { epoch: RECORD.epoch, by: PEER, to: SELF, ask }, 1)
      },
    },
    {
      ...SAW,
      readers: /replied/,
      run: (plane) =>
        createPlane(plane).replied(1, { answer: { kind: 'written' }, moment: ZERO_TIME }, 1),
    },
    { ...KEY_OF, readers: /put/, run: (plane) => createPlane(plane).put(PUT, 9, 1) },
    { ...KEY_OF, readers: /get/, run: (plane) => createPlane(plane).get(PUT, 9, 1) },
    { ...KEY_OF, readers: /stamped/, run: (plane) => createPlane(plane).stamped(PUT, 1) },
    { ...ASK, readers: /mend/, run: (plane) => createPlane(plane).mend(ENTRY.key, 9, 1) },
    { ...ASK, readers: /fill/, run: (plane) => createPlane(plane).fill(PEER, ENTRY.key, 9, 1) },
    { member: 'stamped', successor: 'timestampWrite', readers: /put/, run: startWrite },
    { member: 'knowsMoments', successor: 'canQueryTimestamps', readers: /put/, run: startWrite },
    { member: 'timed', successor: 'handleLatestTimestamp', readers: /given/, run: startWrite },
    {
      member: 'given',
      successor: 'translateEffects',
      readers: /drain|translateEffects/,
      run: startWrite,
    },
  ]),

  ...defineProbes('HybridClock', HybridClock, [
    {
      member: 'moment',
      successor: 'latest',
      readers: /present/,
      run: (subclass) => new subclass(SELF).present(WALL_TIME),
    },
  ]),

  ...defineProbes('VersionedStore', VersionedStore, [
    ...['mend', 'restoreRow'].flatMap((member): ProbeOf<typeof VersionedStore>[] => [
      {
        member,
        fieldValue: declareLost,
        readers: /again|enter|restoreAndRetry/,
        run: (subclass) => new subclass(new CorruptStorage()).put(ENTRY).catch(() => undefined),
      },
      {
        member,
        fieldValue: declareLost,
        readers: /measured|scanTimestamps/,
        async run(subclass) {
          await new subclass(new CorruptStorage()).moment()
          // The scan runs in the background, and waits for nothing but promises.
          await new Promise(setImmediate)
        },
      },
      {
        member,
        fieldValue: declareLost,
        readers: /retryRestore/,
        async run(subclass, forgetReads) {
          const store = new subclass(new CorruptStorage())
          // This finds the row unrecoverable, and does not overwrite it.
          await store.bid(ENTRY.key, { lock: 'a', token: 1, stamp: STAMP }).catch(() => undefined)
          forgetReads()
          await store.put(ENTRY)
        },
      },
    ]),
    ...['overwritten', 'onLostRowOverwritten'].map((member): ProbeOf<typeof VersionedStore> => ({
      member,
      fieldValue: () => undefined,
      readers: /store|write|forgetOverwrittenRows/,
      run: (subclass) =>
        Object.assign(new subclass(new CorruptStorage()), { mend: declareLost }).put(ENTRY),
    })),
  ]),

  // Every reader of an error's code now reads `kind`.
  ...defineProbes('StorageError', StorageError, [
    {
      member: 'trouble',
      fieldValue: 'full',
      readers: /.*/,
      run: (subclass) => mayBeSingleRowFailure({}, new subclass('failed', 'Failed.', 'Retry.')),
    },
  ]),
  ...defineProbes('RpcError', RpcError, [
    {
      member: 'trouble',
      fieldValue: 'timeout',
      readers: /.*/,
      run: (subclass) => new subclass('closed', 'Closed.').kind,
    },
  ]),
]
