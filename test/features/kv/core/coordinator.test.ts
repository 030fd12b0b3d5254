/**
 * Tests the coordinator of a single read or write, with scripted replica responses and with
 * property tests.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import {
  Coordinator,
  type CoordinatorEffect,
} from '../../../../src/features/kv/core/requests/coordinator.ts'
import type { RowOperationOutcome } from '../../../../src/features/kv/core/requests/coordinator.ts'
import type { ConsistencyLevel } from '../../../../src/base/settings/consistency-level.ts'
import type {
  ReplicaResponse,
  ReplicaCommand,
} from '../../../../src/features/kv/core/requests/request.ts'
import { encodeRowKey } from '../../../../src/features/kv/core/row.ts'
import type { RingRecord } from '../../../../src/cluster/record/record.ts'
import {
  applyChanges,
  createAllAcks,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from '../../../cluster/fixture.ts'

const [beforeMove, prepared, readNew] = createMovementStages()
const key = encodeRowKey('shop@2', encodeUtf8('a key'))
const WRITE: ReplicaCommand = { kind: 'write', entry: { key, value: createVersion(5) } }
const READ: ReplicaCommand = { kind: 'read', key }

/**
 * Returns the ring records while n4 replaces n3 in a three-node ring: before the move, writing to
 * both replica sets, and reading from the new set.
 */
function createMovementStages(): [RingRecord, RingRecord, RingRecord] {
  const first = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
  const change = {
    kind: 'replace',
    hostId: hostIdFor('n3'),
    by: createJoiningNode('n4'),
    loseData: false,
  } as const
  const second = applyChanges(first, [change])
  return [first.record, second.record, applyChanges(second, [], createAllAcks(second)).record]
}

function createVersion(n: number): Uint8Array {
  return Uint8Array.of(1, n)
}

/**
 * Drives one operation coordinated by n1 and records its effects. Methods take node names instead
 * of host IDs.
 */
class Scenario {
  record: RingRecord | undefined
  readonly down = new Set<string>()
  readonly staleReplicas = new Set<string>()
  readonly coordinator: Coordinator
  outcome: RowOperationOutcome | undefined
  /** Requests sent so far, in order, formatted like `n2 write`. */
  requests: string[] = []
  requestedEpoch = 0
  private attempt = 0

  /** @param hintedReplica for a read that replays a hint: the replica that missed the write */
  constructor(
    command: ReplicaCommand,
    level: ConsistencyLevel = 'QUORUM',
    record: RingRecord | undefined = beforeMove,
    hintedReplica?: string,
  ) {
    this.record = record
    const ringView = {
      self: hostIdFor('n1'),
      dc: 'dc1',
      scenario: this,
      get record() {
        return this.scenario.record
      },
      isPresent: (hostId: string) => ![...this.down].some((name) => hostIdFor(name) === hostId),
      isBehind: (hostId: string) =>
        [...this.staleReplicas].some((name) => hostIdFor(name) === hostId),
    }
    this.coordinator = new Coordinator(
      {
        level,
        command,
        ...(hintedReplica !== undefined && { hintedReplica: hostIdFor(hintedReplica) }),
      },
      ringView,
      1000,
    )
  }

  begin(): this {
    this.applyEffects(this.coordinator.begin(0))
    return this
  }

  respond(name: string, response: ReplicaResponse, attempt = this.attempt): this {
    this.applyEffects(this.coordinator.handleResponse(hostIdFor(name), attempt, response, 1))
    return this
  }

  get isDone(): boolean {
    return this.outcome !== undefined
  }

  respondWithRow(name: string, stored: Uint8Array | null): this {
    return this.respond(name, { kind: 'row', value: stored })
  }

  ackWrite(name: string): this {
    return this.respond(name, { kind: 'written' })
  }

  failCall(name: string): this {
    this.applyEffects(this.coordinator.handleResponse(hostIdFor(name), this.attempt, undefined, 1))
    return this
  }

  advanceTo(now: number): this {
    this.applyEffects(this.coordinator.tick(now))
    return this
  }

  applyRecord(record: RingRecord): this {
    this.record = record
    return this.advanceTo(2)
  }

  private applyEffects(effects: readonly CoordinatorEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'done') this.outcome = effect.outcome
      else if (effect.kind === 'behind') this.requestedEpoch = effect.epoch
      else {
        this.attempt = effect.attempt
        this.requests.push(`n${Number(effect.request.to.slice(-3))} ${effect.request.ask.kind}`)
      }
    }
  }
}

describe('a write', () => {
  test('is sent to all replicas and succeeds with a majority', () => {
    const scenario = new Scenario(WRITE).begin()
    expect(scenario.requests.sort()).toEqual(['n1 write', 'n2 write', 'n3 write'])
    expect(scenario.ackWrite('n2').outcome).toBeUndefined()
    expect(scenario.ackWrite('n3').outcome).toMatchObject({ kind: 'written' })
  })

  test('stops waiting for a slow replica after another has rejected its fencing token', () => {
    const guard = { lock: 'till', token: 7, own: true, free: false }
    const scenario = new Scenario(WRITE)
      .begin()
      .ackWrite('n1')
      .respond('n2', { kind: 'guarded', guard })
    expect(scenario.outcome).toBeUndefined()
    scenario.advanceTo(assertDefined(scenario.coordinator.wakeAt, 'a wake-up time'))
    expect(scenario.outcome).toMatchObject({ trouble: 'guarded', guard, doubt: true })
    const quick = new Scenario(WRITE).begin().respond('n2', { kind: 'guarded', guard })
    expect(quick.ackWrite('n1').ackWrite('n3').outcome).toMatchObject({ kind: 'written' })
  })

  test('reports replicas that rejected it or are down as missed, but not slow ones', () => {
    const slow = new Scenario(WRITE).begin().ackWrite('n2').ackWrite('n3')
    expect(slow.outcome).toMatchObject({ kind: 'written', missed: [] })
    const refused = new Scenario(WRITE).begin().respond('n1', { kind: 'refused', why: 'disk full' })
    expect(refused.ackWrite('n2').ackWrite('n3').outcome).toMatchObject({
      missed: [hostIdFor('n1')],
    })
    const down = new Scenario(WRITE)
    down.down.add('n1')
    expect(down.begin().ackWrite('n2').ackWrite('n3').outcome).toMatchObject({
      missed: [hostIdFor('n1')],
    })
  })

  test('needs the consistency level in both the old and the new replica set while a range moves', () => {
    const scenario = new Scenario(WRITE, 'QUORUM', prepared).begin()
    expect(scenario.requests).toContain('n4 write')
    expect(scenario.ackWrite('n3').ackWrite('n1').outcome).toBeUndefined()
    expect(scenario.ackWrite('n4').outcome).toMatchObject({ kind: 'written' })
  })

  test('does not succeed with one ack from the leaving and one from the joining replica', () => {
    const scenario = new Scenario(WRITE, 'QUORUM', prepared).begin()
    expect(scenario.ackWrite('n3').ackWrite('n4').outcome).toBeUndefined()
  })

  test('fails without sending requests if too many replicas are down, and names them', () => {
    const scenario = new Scenario(WRITE)
    scenario.down.add('n2').add('n3')
    expect(scenario.begin().requests).toEqual([])
    expect(scenario.outcome).toMatchObject({
      trouble: 'unavailable',
      short: [
        { needed: 2, got: 0, missing: expect.arrayContaining([hostIdFor('n2'), hostIdFor('n3')]) },
      ],
    })
  })

  test('fails as soon as rejections make the consistency level unreachable', () => {
    const scenario = new Scenario(WRITE)
      .begin()
      .respond('n2', { kind: 'refused', why: 'its disk failed' })
    expect(scenario.outcome).toBeUndefined()
    expect(scenario.failCall('n3').outcome).toMatchObject({
      trouble: 'refused',
      said: [`${hostIdFor('n2')}: its disk failed`, `${hostIdFor('n3')}: unreachable`],
    })
  })

  test('times out at its deadline if replicas do not respond', () => {
    const scenario = new Scenario(WRITE).begin().ackWrite('n1')
    expect(scenario.advanceTo(999).outcome).toBeUndefined()
    expect(scenario.advanceTo(1000).outcome).toMatchObject({
      trouble: 'timeout',
      short: [{ got: 1 }],
    })
    expect(scenario.coordinator.wakeAt).toBe(Infinity)
  })

  test('fails if the keyspace or the ring does not exist', () => {
    const other: ReplicaCommand = { kind: 'read', key: encodeRowKey('none', encodeUtf8('a')) }
    expect(new Scenario(other).begin().outcome).toMatchObject({ trouble: 'no keyspace', epoch: 2 })
    const withoutRing = new Scenario(WRITE, 'ONE')
    withoutRing.record = undefined
    expect(withoutRing.begin().outcome).toMatchObject({ trouble: 'no keyspace', epoch: 0 })
  })
})

describe('an operation during a ring change', () => {
  test('catches up and retries after a stale-epoch response, discarding earlier responses', () => {
    const scenario = new Scenario(WRITE).begin().ackWrite('n1')
    scenario.respond('n2', { kind: 'stale', epoch: prepared.epoch })
    expect(scenario.requestedEpoch).toBe(prepared.epoch)
    expect(scenario.failCall('n3').outcome).toBeUndefined()
    scenario.requests = []
    scenario.applyRecord(prepared)
    expect(scenario.requests.sort()).toEqual(['n1 write', 'n2 write', 'n3 write', 'n4 write'])
    scenario.respond('n1', { kind: 'written' }, 1).respond('n4', { kind: 'written' }, 1)
    expect(scenario.ackWrite('n2').ackWrite('n4').outcome).toBeUndefined()
    expect(scenario.ackWrite('n1').outcome).toMatchObject({ kind: 'written', attempts: 2 })
  })

  test('retries if the read replicas change before it completes', () => {
    const scenario = new Scenario(READ, 'QUORUM', prepared).begin()
    scenario.respondWithRow('n1', createVersion(1))
    scenario.record = readNew
    scenario.respondWithRow('n2', createVersion(1))
    expect(scenario.outcome).toBeUndefined()
    expect(scenario.requests.length).toBe(4)
    expect(
      scenario.respondWithRow('n1', createVersion(2)).respondWithRow('n2', createVersion(2))
        .outcome,
    ).toMatchObject({
      value: createVersion(2),
      attempts: 2,
    })
  })

  test("does not retry if a new record leaves the key's replicas unchanged", () => {
    const scenario = new Scenario(WRITE).begin().ackWrite('n1')
    scenario.applyRecord({ ...beforeMove, epoch: beforeMove.epoch + 1 })
    expect(scenario.ackWrite('n2').outcome).toMatchObject({ attempts: 1 })
  })

  test('reads from the old replica set until the movement switches reads to the new one', () => {
    const listRequests = (record: RingRecord): string[] =>
      new Scenario(READ, 'ALL', record).begin().requests.sort()
    expect(listRequests(prepared)).toEqual(['n1 read', 'n2 read', 'n3 read'])
    expect(listRequests(readNew)).toEqual(['n1 read', 'n2 read', 'n4 read'])
  })
})

describe('a read', () => {
  test('contacts only the required replicas, and the rest if those are slow or fail', () => {
    const slow = new Scenario(READ).begin()
    const first = [...slow.requests]
    expect(first.length).toBe(2)
    expect(
      slow.advanceTo(assertDefined(slow.coordinator.wakeAt, 'the time of the hedged request'))
        .requests.length,
    ).toBe(3)
    const refused = new Scenario(READ).begin()
    expect(
      refused.failCall(assertDefined(first[0], 'the first request').slice(0, 2)).requests.length,
    ).toBe(3)
  })

  test('skips replicas that are down', () => {
    const scenario = new Scenario(READ)
    scenario.down.add('n1')
    expect(scenario.begin().requests.sort()).toEqual(['n2 read', 'n3 read'])
  })

  test.each([
    { level: 'ONE', count: 1 },
    { level: 'QUORUM', count: 2 },
  ] as const)('at $level uses stale replicas only as a last resort', ({ level, count }) => {
    for (const name of ['n1', 'n2', 'n3']) {
      const scenario = new Scenario(READ, level)
      scenario.staleReplicas.add(name)
      expect(scenario.begin().requests.length).toBe(count)
      expect(scenario.requests).not.toContain(`${name} read`)
    }
    const scenario = new Scenario(READ, level)
    for (const name of ['n1', 'n2', 'n3']) scenario.staleReplicas.add(name)
    expect(scenario.begin().requests.length).toBe(count)
  })

  test('returns the newest version after repairing outdated replicas', () => {
    const scenario = new Scenario(READ, 'ALL').begin()
    scenario
      .respondWithRow('n1', createVersion(3))
      .respondWithRow('n2', null)
      .respondWithRow('n3', createVersion(3))
    expect(scenario.requests.slice(3)).toEqual(['n2 write'])
    expect(scenario.outcome).toBeUndefined()
    expect(scenario.ackWrite('n2').outcome).toMatchObject({
      value: createVersion(3),
      repaired: [hostIdFor('n2')],
    })
  })

  test('does not wait for read repair if enough replicas already have the newest version', () => {
    const scenario = new Scenario(READ).begin()
    scenario.advanceTo(scenario.coordinator.wakeAt)
    scenario.respondWithRow('n1', createVersion(3)).respondWithRow('n2', createVersion(2))
    expect(scenario.requests.slice(3)).toEqual(['n2 write'])
    expect(scenario.respondWithRow('n3', createVersion(3)).outcome).toMatchObject({
      value: createVersion(3),
    })
  })

  test('fails if read repair fails and no other replica has the version', () => {
    const scenario = new Scenario(READ).begin()
    scenario
      .respondWithRow('n1', createVersion(3))
      .respondWithRow('n2', createVersion(2))
      .failCall('n2')
    expect(scenario.outcome).toBeUndefined()
    expect(scenario.failCall('n3').outcome).toMatchObject({ trouble: 'refused' })
  })

  test('replays a hinted write even if a majority missed it', () => {
    const scenario = new Scenario(READ, 'QUORUM', beforeMove, 'n3').begin()
    expect(scenario.requests.sort()).toEqual(['n1 read', 'n2 read', 'n3 read'])
    expect(scenario.respondWithRow('n2', null).respondWithRow('n3', null).outcome).toBeUndefined()
    expect(scenario.respondWithRow('n1', createVersion(5)).requests).toContain('n3 write')
    expect(scenario.ackWrite('n3').ackWrite('n2').outcome).toMatchObject({ kind: 'row' })
  })

  test('returns null if no replica has the row', () => {
    const scenario = new Scenario(READ)
      .begin()
      .respondWithRow('n1', null)
      .respondWithRow('n2', null)
    expect(scenario.outcome).toMatchObject({ kind: 'row', value: null, repaired: [] })
  })
})

const responseKind = fc.constantFrom('yes', 'no', 'stale', 'lost')

test('a write succeeds exactly when both replica sets reach the level, for any response order', async () => {
  const names = ['n1', 'n2', 'n3', 'n4']
  const anyResponses = fc
    .shuffledSubarray(names)
    .chain((order) =>
      fc.tuple(fc.constant(order), fc.array(responseKind, { minLength: 4, maxLength: 4 })),
    )
  await fc.assert(
    fc.property(anyResponses, ([order, responseKinds]) => {
      const scenario = new Scenario(WRITE, 'QUORUM', prepared).begin()
      const acknowledged: string[] = []
      order.forEach((name, i) => {
        if (scenario.isDone) return
        if (responseKinds[i] === 'yes') acknowledged.push(name)
        if (responseKinds[i] === 'yes') scenario.ackWrite(name)
        else if (responseKinds[i] === 'no') scenario.respond(name, { kind: 'refused', why: 'no' })
        else if (responseKinds[i] === 'stale') scenario.respond(name, { kind: 'stale', epoch: 99 })
        else scenario.failCall(name)
        const countAcks = (set: string[]): number =>
          set.filter((each) => acknowledged.includes(each)).length
        const isLevelMet = countAcks(['n1', 'n2', 'n3']) >= 2 && countAcks(['n1', 'n2', 'n4']) >= 2
        expect(scenario.outcome?.kind === 'written').toBe(isLevelMet)
      })
    }),
  )
})

test('a read returns the newest version received, and leaves it on a quorum', async () => {
  const stored = fc.array(fc.option(fc.nat(3).map(createVersion)), { minLength: 3, maxLength: 3 })
  await fc.assert(
    fc.property(
      stored,
      fc.shuffledSubarray(['n1', 'n2', 'n3'], { minLength: 3 }),
      (rows, order) => {
        const scenario = new Scenario(READ, 'QUORUM').begin()
        scenario.advanceTo(scenario.coordinator.wakeAt)
        const stored = new Map(order.map((name, i) => [name, rows[i] ?? null]))
        for (const name of order)
          if (!scenario.isDone) scenario.respondWithRow(name, stored.get(name) ?? null)
        for (const name of order)
          if (scenario.requests.includes(`${name} write`) && !scenario.isDone)
            scenario.ackWrite(name)
        const { outcome } = scenario
        if (outcome?.kind !== 'row') throw new Error('no answer')
        const value = outcome.value ?? undefined
        const received = rows.filter((row) => row !== null)
        const holders = order.filter((name, i) => {
          const row = rows[i]
          const same = row && value ? compareBytes(row, value) === 0 : !row && !value
          return same || scenario.requests.includes(`${name} write`)
        })
        expect(holders.length).toBeGreaterThanOrEqual(2)
        const first = rows.slice(0, 2).filter((row) => row !== null)
        for (const row of first)
          expect(compareBytes(row, value ?? createVersion(0))).toBeLessThanOrEqual(0)
        expect(value === undefined || received.some((row) => compareBytes(row, value) === 0)).toBe(
          true,
        )
      },
    ),
  )
})
