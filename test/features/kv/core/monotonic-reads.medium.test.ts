/**
 * Tests monotonic reads: at quorum levels, a read never returns an older version than a previous
 * read. This must hold at every stage of a range movement, with unresponsive replicas and failed
 * read repairs.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import {
  Coordinator,
  type CoordinatorEffect,
  type RowOperationOutcome,
} from '../../../../src/features/kv/core/requests/coordinator.ts'
import type { ConsistencyLevel } from '../../../../src/base/settings/consistency-level.ts'
import type {
  ReplicaResponse,
  ReplicaCommand,
} from '../../../../src/features/kv/core/requests/request.ts'
import { encodeRowKey } from '../../../../src/features/kv/core/row.ts'
import {
  applyChanges,
  createAllAcks,
  finishMoves,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from '../../../cluster/fixture.ts'
import { DEFAULT_KEY } from './data-cluster/clients.ts'
import { NO_LOSS, RandomConditions } from './data-cluster/conditions.ts'
import { DataCluster } from './data-cluster/data-cluster.ts'
import { sample } from '../../../harness/soak.ts'

const NAMES = ['n1', 'n2', 'n3', 'n4'] as const
type Name = (typeof NAMES)[number]

/** n4 replaces n3 in a three-node ring in which every node replicates every key. */
const first = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
const change = {
  kind: 'replace',
  hostId: hostIdFor('n3'),
  by: createJoiningNode('n4'),
  loseData: false,
} as const
const prepared = applyChanges(first, [change])
const readNew = applyChanges(prepared, [], createAllAcks(prepared))
const records = { before: first, prepared, readNew, done: finishMoves(readNew) }
type Stage = keyof typeof records

const key = encodeRowKey('shop@2', encodeUtf8('a key'))

function createVersion(n: number): Uint8Array {
  return Uint8Array.of(1, n)
}

/** Whether a replica responds to all requests, only to reads, or not at all. */
type ReplicaBehavior = 'healthy' | 'reads only' | 'silent'

class Replicas {
  readonly rows = new Map<string, Uint8Array>()
  readonly behaviors = new Map<string, ReplicaBehavior>()
  /** Requests sent so far, in order, formatted like `n2 write`. */
  requests: string[] = []

  withVersions(rows: Partial<Record<Name, number>>): this {
    for (const name of NAMES) {
      const stored = rows[name]
      if (stored !== undefined) this.rows.set(hostIdFor(name), createVersion(stored))
    }
    return this
  }

  withBehaviors(behaviors: Partial<Record<Name, ReplicaBehavior>>): this {
    for (const name of NAMES) this.behaviors.set(hostIdFor(name), behaviors[name] ?? 'healthy')
    return this
  }

  /**
   * Runs a read coordinated by n1. Replicas respond in request order; time then advances to the
   * hedged request and the deadline.
   */
  read(stage: Stage, level: ConsistencyLevel): RowOperationOutcome | undefined {
    const { record } = records[stage]
    const ringView = { self: hostIdFor('n1'), dc: 'dc1', record, isPresent: () => true }
    const coordinator = new Coordinator({ level, command: { kind: 'read', key } }, ringView, 1000)
    let effects = coordinator.begin(0)
    for (const now of [1, 60, 1000]) {
      const pending: CoordinatorEffect[] = [...effects]
      for (let effect = pending.shift(); effect !== undefined; effect = pending.shift()) {
        if (effect.kind === 'done') return effect.outcome
        if (effect.kind !== 'call') continue
        const { attempt, request } = effect
        const { to } = request
        this.requests.push(`n${Number(to.slice(-3))} ${request.ask.kind}`)
        const response = this.respond(to, request.ask)
        if (response !== undefined)
          pending.push(...coordinator.handleResponse(to, attempt, response, now))
      }
      effects = coordinator.tick(now === 1 ? 60 : 1000)
    }
    return undefined
  }

  private respond(to: string, command: ReplicaCommand): ReplicaResponse | undefined {
    const behavior = this.behaviors.get(to) ?? 'healthy'
    const stored = this.rows.get(to)
    if (behavior === 'silent') return undefined
    if (command.kind === 'read') return { kind: 'row', value: stored ?? null }
    if (behavior === 'reads only' || command.kind !== 'write') return undefined
    const { value } = command.entry
    if (stored === undefined || compareBytes(value, stored) > 0) this.rows.set(to, value)
    return { kind: 'written' }
  }
}

describe('a partially written version', () => {
  const storedVersions = { n1: 5, n2: 4, n3: 5, n4: 4 }
  const readOnlyReplicas = { n2: 'reads only', n4: 'reads only' } as const

  test('is repaired onto a majority of both the old and new replicas before it is returned', () => {
    const replicas = new Replicas().withVersions(storedVersions).withBehaviors({ n2: 'silent' })
    expect(replicas.read('prepared', 'QUORUM')).toMatchObject({
      kind: 'row',
      value: createVersion(5),
    })
    expect(replicas.rows.get(hostIdFor('n4'))).toEqual(createVersion(5))
    replicas.withBehaviors({ n1: 'silent' })
    expect(replicas.read('readNew', 'QUORUM')).toMatchObject({ value: createVersion(5) })
  })

  test('is not returned if that repair fails, and the error names the missing replicas', () => {
    const replicas = new Replicas().withVersions(storedVersions).withBehaviors(readOnlyReplicas)
    expect(replicas.read('prepared', 'QUORUM')).toMatchObject({
      kind: 'failed',
      trouble: 'timeout',
      short: expect.arrayContaining([
        expect.objectContaining({ got: 1, missing: [hostIdFor('n2'), hostIdFor('n4')] }),
      ]),
    })
  })

  test('is returned at ONE, which does not guarantee monotonic reads', () => {
    const replicas = new Replicas().withVersions(storedVersions).withBehaviors(readOnlyReplicas)
    expect(replicas.read('prepared', 'ONE')).toMatchObject({ kind: 'row', attempts: 1 })
    expect(replicas.requests.length).toBe(1)
  })
})

test('reading an absent row does not need the joining replica', () => {
  const replicas = new Replicas().withBehaviors({ n4: 'silent' })
  expect(replicas.read('prepared', 'QUORUM')).toMatchObject({ kind: 'row', value: null })
})

test('while a range moves, a read prefers the remaining replicas and writes nothing if they agree', () => {
  const replicas = new Replicas().withVersions({ n1: 5, n2: 5, n3: 5 })
  expect(replicas.read('prepared', 'QUORUM')).toMatchObject({ value: createVersion(5) })
  expect(replicas.requests.sort()).toEqual(['n1 read', 'n2 read'])
})

const anyBehavior = fc.constantFrom<ReplicaBehavior>('healthy', 'healthy', 'reads only', 'silent')
const perReplica = <T>(arbitrary: fc.Arbitrary<T>) =>
  fc.record({ n1: arbitrary, n2: arbitrary, n3: arbitrary, n4: arbitrary })
const level = fc.constantFrom<ConsistencyLevel>(
  'QUORUM',
  'LOCAL_QUORUM',
  'EACH_QUORUM',
  'ALL',
  'TWO',
)

/** Pairs of stages between which no rows need to be streamed, or the first read must do that. */
const STAGE_PAIRS: readonly (readonly [Stage, Stage])[] = [
  ['before', 'before'],
  ['before', 'prepared'],
  ['done', 'done'],
  ...(['prepared', 'readNew'] as const).flatMap((stage) =>
    (['before', 'prepared', 'readNew', 'done'] as const).map((next) => [stage, next] as const),
  ),
]

/** Reads through the client's entry at n1. Returns the version's number; undefined on failure. */
async function readVersion(
  cluster: DataCluster,
  { disks }: RandomConditions,
  stage: Stage,
  readLevel: ConsistencyLevel,
  behaviors: Readonly<Record<string, ReplicaBehavior>>,
): Promise<number | undefined> {
  cluster.setRecords(records[stage])
  cluster.network.drops = (_, to) => behaviors[to] === 'silent' && to !== 'n1'
  for (const [name, disk] of disks) disk.diskFullFaults = behaviors[name] === 'healthy' ? 0 : 1
  const { valueRead } = await cluster.clients.run({ via: 'n1', level: readLevel })
  return valueRead === undefined ? undefined : Number(valueRead)
}

test('a read never returns an older version than the previous read, at any movement stage', async () => {
  let comparedCount = 0
  const numRuns = sample(400, 100)
  await fc.assert(
    fc.property(
      fc.tuple(fc.nat(), perReplica(fc.nat(3)), perReplica(anyBehavior), perReplica(anyBehavior)),
      fc.tuple(fc.constantFrom(...STAGE_PAIRS), level, level),
      async (
        [seed, stored, firstBehaviors, secondBehaviors],
        [stages, firstLevel, secondLevel],
      ) => {
        const conditions = new RandomConditions(seed, NO_LOSS)
        const cluster = new DataCluster(records.prepared, conditions)
        for (const [name, n] of Object.entries(stored)) {
          const stamp = { millis: 1 + n, counter: 0, hostId: hostIdFor('n1') }
          void cluster.storeVersion([name], DEFAULT_KEY, `${n}`, { stamp })
        }
        await cluster.advance(100)
        const before = await readVersion(cluster, conditions, stages[0], firstLevel, firstBehaviors)
        const now = await readVersion(cluster, conditions, stages[1], secondLevel, secondBehaviors)
        if (before === undefined || now === undefined) return
        comparedCount++
        expect(now).toBeGreaterThanOrEqual(before)
      },
    ),
    { numRuns },
  )
  expect(comparedCount).toBeGreaterThan(numRuns / 20)
})

test('an ack for repairing an older version does not count for a newer one', () => {
  const { record } = first
  const ringView = { self: hostIdFor('n1'), dc: 'dc1', record, isPresent: () => true }
  const coordinator = new Coordinator(
    { level: 'QUORUM', command: { kind: 'read', key } },
    ringView,
    1000,
  )
  const respondWithRow = (name: Name, stored: number): readonly CoordinatorEffect[] =>
    coordinator.handleResponse(hostIdFor(name), 1, { kind: 'row', value: createVersion(stored) }, 1)
  coordinator.begin(0)
  coordinator.tick(60)
  respondWithRow('n1', 3)
  respondWithRow('n2', 2)
  respondWithRow('n3', 4)
  // n2 now has version 3, and only n3 has version 4.
  const effects = coordinator.handleResponse(hostIdFor('n2'), 1, { kind: 'written' }, 2)
  expect(effects).toMatchObject([
    { kind: 'call', request: { to: hostIdFor('n2'), ask: { kind: 'write' } } },
  ])
  const finalEffects = coordinator.handleResponse(hostIdFor('n2'), 1, { kind: 'written' }, 3)
  expect(finalEffects).toMatchObject([{ kind: 'done', outcome: { value: createVersion(4) } }])
})
