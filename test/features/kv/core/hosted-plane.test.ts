/** Runs the `DataPlane` that the library exports under a minimal host, as a user would write one. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../../src/base/assert.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { DataPlane } from '../../../../src/entry/data-plane.ts'
import type {
  Fence,
  DataPlaneOutcome,
  DataPlaneEffect,
  ReplicaReply,
  RowTimestamp,
} from '../../../../src/entry/data-plane.ts'
import { RowStore } from '../../../../simulations/swarm/ring/simulated-parts/row-store.ts'
import { decodeVersionTimestamp } from '../../../../src/features/kv/core/row.ts'
import { decodeRowVersion } from '../../../../src/features/kv/core/version.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../../cluster/fixture.ts'

type Caller = (reply: ReplicaReply) => void

const NAMES = ['n1', 'n2', 'n3']
const { record } = withKeyspace(bootstrapRing(...NAMES))
const seen = { millis: 0, counter: 0 }

class Host {
  readonly plane: DataPlane<Caller>
  readonly outcomes = new Map<number, DataPlaneOutcome>()
  /** Timestamps that `put` returned when each write started. */
  readonly stamps: RowTimestamp[] = []
  private readonly rows = new RowStore()
  private readonly hosts: ReadonlyMap<string, Host>

  constructor(self: string, hosts: ReadonlyMap<string, Host>, clockOffset: number) {
    this.hosts = hosts
    const cluster = { self, dc: 'dc1', record, history: [record], trusted: true }
    this.plane = new DataPlane<Caller>(
      { ...cluster, isPresent: () => true },
      { at: (now) => 1e12 + clockOffset + now },
    )
  }

  applyEffects(effects: readonly DataPlaneEffect<Caller>[]): void {
    const { plane, rows } = this
    for (const effect of effects) {
      switch (effect.kind) {
        case 'call': {
          const { call, to, request } = effect
          const other = assertDefined(this.hosts.get(to), 'a node')
          const respond = (reply: ReplicaReply): void =>
            this.applyEffects(plane.handleReply(call, reply, 1))
          other.applyEffects(other.plane.handleRequest(respond, request, 1))
          break
        }
        case 'reply':
          effect.to(effect.reply)
          break
        case 'write': {
          const writeResult = rows.merge(effect.entry, effect.repairs === true ? 'copy' : 'client')
          this.applyEffects(plane.handleWriteResult(effect.ticket, true, 1, undefined, writeResult))
          break
        }
        case 'read':
          this.applyEffects(plane.handleReadResult(effect.ticket, rows.get(effect.key), 1))
          break
        case 'bid':
          this.applyEffects(
            plane.handleReadResult(
              effect.ticket,
              rows.presentFencingToken(effect.key, effect.bid),
              1,
            ),
          )
          break
        case 'done':
          this.outcomes.set(effect.operation, effect.outcome)
          break
        case 'behind':
        case 'missed':
      }
    }
  }

  put(text: string, fence?: Fence): DataPlaneOutcome | undefined {
    const row = { keyspace: 'shop', key: encodeUtf8('a'), value: encodeUtf8(text) }
    const operation = { ...row, level: 'QUORUM', seen, ...(fence && { fence }) } as const
    const started = this.plane.put(operation, 9, 1)
    if (started.kind !== 'begun') return undefined
    this.applyEffects(started.effects)
    this.stamps.push(started.stamp)
    return this.outcomes.get(started.operation)
  }

  get(): string | undefined {
    const row = { keyspace: 'shop', key: encodeUtf8('a'), level: 'QUORUM' } as const
    const { operation, effects } = this.plane.get(row, 9, 1)
    this.applyEffects(effects)
    const outcome = this.outcomes.get(operation)
    if (outcome?.kind !== 'row' || outcome.value === null) return undefined
    return Buffer.from(decodeRowVersion(outcome.value)?.value ?? []).toString()
  }
}

function createHosts(): readonly Host[] {
  const hosts = new Map<string, Host>()
  // Each host's clock is a minute behind the previous host's.
  NAMES.forEach((name, i) =>
    hosts.set(hostIdFor(name), new Host(hostIdFor(name), hosts, -60_000 * i)),
  )
  return [...hosts.values()]
}

test("a read returns the last write despite clock skew, and put returns the write's timestamp", () => {
  const [fast, , slow] = createHosts()
  const first = fast?.put('one')
  expect(first?.kind === 'written' && decodeVersionTimestamp(first.version)).toEqual(
    fast?.stamps[0],
  )
  expect(slow?.put('two')?.kind).toBe('written')
  expect(fast?.get()).toBe('two')
})

test('a row rejects older fencing tokens after its first fenced write', () => {
  const [one, two, three] = createHosts()
  expect(one?.put('mine', { lock: 'a', token: 7 })?.kind).toBe('written')
  expect(two?.put('late', { lock: 'a', token: 6 })).toMatchObject({ trouble: 'guarded' })
  expect(three?.get()).toBe('mine')
})

test('a host can timestamp a write first and submit it later', () => {
  const [one, two] = createHosts()
  const plane = assertDefined(one, 'a host').plane
  const row = { keyspace: 'shop', key: encodeUtf8('a'), value: encodeUtf8('kept') }
  const operation = { ...row, level: 'QUORUM', seen } as const
  const prepared = assertDefined(plane.prepareWrite(operation, 1), 'a timestamp')
  expect(decodeVersionTimestamp(prepared.entry.value)).toEqual(prepared.stamp)
  const started = plane.put(operation, 9, 1, prepared)
  if (started.kind === 'begun') one?.applyEffects(started.effects)
  expect(started).toMatchObject({ kind: 'begun', stamp: prepared.stamp })
  expect(two?.get()).toBe('kept')
})

test('a host can build a write from the steps that the library reference names', () => {
  const [one, two] = createHosts()
  const { plane } = assertDefined(one, 'a host')
  const row = { keyspace: 'shop', key: encodeUtf8('a'), value: encodeUtf8('kept') }
  const key = plane.getStorageKey(row)
  const observed = { millis: 1e12 + 500, counter: 0 }
  expect(plane.canQueryTimestamps).toBe(true)
  expect(plane.observeTimestamp(observed, 1)).toBe(true)
  const request = { ...row, level: 'QUORUM', seen } as const
  const entry = assertDefined(plane.timestampWrite(request, key, 1), 'an entry')
  expect(decodeVersionTimestamp(entry.value)?.millis).toBe(observed.millis)
  const { effects } = plane.startInternal({ level: 'ALL', command: { kind: 'write', entry } }, 9, 1)
  one?.applyEffects(effects)
  expect(two?.get()).toBe('kept')
  expect(plane.handleLatestTimestamp(-1, observed, 1)).toEqual([])
})
