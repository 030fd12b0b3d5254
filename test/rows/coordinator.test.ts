/**
 * Tests the coordinator of a single read or write, with scripted replica responses and with
 * property tests.
 */
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import { compareBytes } from '../../src/base/byte-order.js'
import { assertDefined } from '../../src/base/assert.js'
import { encodeUtf8 } from '../../src/base/utf8.js'
import { Coordinator, type CoordinatorEffect } from '../../src/rows/requests/coordinator.js'
import type { RowOperationOutcome } from '../../src/rows/requests/coordinator.js'
import type { ConsistencyLevel } from '../../src/base/consistency-level.js'
import type { ReplicaResponse, ReplicaCommand } from '../../src/rows/requests/request.js'
import { encodeRowKey } from '../../src/rows/row.js'
import type { RingRecord } from '../../src/cluster/record/record.js'
import { after, allAcks, founders, idOf, newcomer, withKeyspace } from '../cluster/fixture.js'

const [old, prepared, readNew] = stages()
const key = encodeRowKey('shop@2', encodeUtf8('a key'))
const write: ReplicaCommand = { kind: 'write', entry: { key, value: version(5) } }
const read: ReplicaCommand = { kind: 'read', key }

/**
 * Returns the ring records while n4 replaces n3 in a three-node ring: before the move, writing to
 * both replica sets, and reading from the new set.
 */
function stages(): [RingRecord, RingRecord, RingRecord] {
  const first = withKeyspace(founders('n1', 'n2', 'n3'))
  const wish = { kind: 'replace', hostId: idOf('n3'), by: newcomer('n4'), loseData: false } as const
  const second = after(first, [wish])
  return [first.record, second.record, after(second, [], allAcks(second)).record]
}

function version(n: number): Uint8Array {
  return Uint8Array.of(1, n)
}

/**
 * Drives one operation coordinated by n1 and records its effects. Methods take node names instead
 * of host IDs.
 */
class Story {
  record: RingRecord | undefined
  readonly down = new Set<string>()
  readonly behind = new Set<string>()
  readonly coordinator: Coordinator
  outcome: RowOperationOutcome | undefined
  /** Requests sent so far, in order, formatted like `n2 write`. */
  asked: string[] = []
  caughtUp = 0
  private attempt = 0

  /** @param fills for a read that replays a hint: the replica that missed the write */
  constructor(
    ask: ReplicaCommand,
    level: ConsistencyLevel = 'QUORUM',
    record: RingRecord | undefined = old,
    fills?: string,
  ) {
    this.record = record
    const outlook = {
      self: idOf('n1'),
      dc: 'dc1',
      story: this,
      get record() {
        return this.story.record
      },
      isPresent: (hostId: string) => ![...this.down].some((name) => idOf(name) === hostId),
      isBehind: (hostId: string) => [...this.behind].some((name) => idOf(name) === hostId),
    }
    this.coordinator = new Coordinator(
      { level, ask, ...(fills !== undefined && { fills: idOf(fills) }) },
      outlook,
      1000,
    )
  }

  begin(): this {
    this.take(this.coordinator.begin(0))
    return this
  }

  answer(name: string, answer: ReplicaResponse, attempt = this.attempt): this {
    this.take(this.coordinator.handleResponse(idOf(name), attempt, answer, 1))
    return this
  }

  get isOver(): boolean {
    return this.outcome !== undefined
  }

  row(name: string, held: Uint8Array | null): this {
    return this.answer(name, { kind: 'row', value: held })
  }

  written(name: string): this {
    return this.answer(name, { kind: 'written' })
  }

  lose(name: string): this {
    this.take(this.coordinator.handleResponse(idOf(name), this.attempt, undefined, 1))
    return this
  }

  at(now: number): this {
    this.take(this.coordinator.tick(now))
    return this
  }

  news(record: RingRecord): this {
    this.record = record
    return this.at(2)
  }

  private take(effects: readonly CoordinatorEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'done') this.outcome = effect.outcome
      else if (effect.kind === 'behind') this.caughtUp = effect.epoch
      else {
        this.attempt = effect.attempt
        this.asked.push(`n${Number(effect.request.to.slice(-3))} ${effect.request.ask.kind}`)
      }
    }
  }
}

describe('a write', () => {
  test('is sent to all replicas and succeeds with a majority', () => {
    const story = new Story(write).begin()
    expect(story.asked.sort()).toEqual(['n1 write', 'n2 write', 'n3 write'])
    expect(story.written('n2').outcome).toBeUndefined()
    expect(story.written('n3').outcome).toMatchObject({ kind: 'written' })
  })

  test('stops waiting for a slow replica after another has rejected its fencing token', () => {
    const guard = { lock: 'till', token: 7, own: true, free: false }
    const story = new Story(write).begin().written('n1').answer('n2', { kind: 'guarded', guard })
    expect(story.outcome).toBeUndefined()
    story.at(assertDefined(story.coordinator.wakeAt, 'the end of its patience'))
    expect(story.outcome).toMatchObject({ trouble: 'guarded', guard, doubt: true })
    const quick = new Story(write).begin().answer('n2', { kind: 'guarded', guard })
    expect(quick.written('n1').written('n3').outcome).toMatchObject({ kind: 'written' })
  })

  test('reports replicas that rejected it or are down as missed, but not slow ones', () => {
    const slow = new Story(write).begin().written('n2').written('n3')
    expect(slow.outcome).toMatchObject({ kind: 'written', missed: [] })
    const refused = new Story(write).begin().answer('n1', { kind: 'refused', why: 'no room' })
    expect(refused.written('n2').written('n3').outcome).toMatchObject({ missed: [idOf('n1')] })
    const down = new Story(write)
    down.down.add('n1')
    expect(down.begin().written('n2').written('n3').outcome).toMatchObject({ missed: [idOf('n1')] })
  })

  test('needs the consistency level in both the old and the new replica set while a range moves', () => {
    const story = new Story(write, 'QUORUM', prepared).begin()
    expect(story.asked).toContain('n4 write')
    expect(story.written('n3').written('n1').outcome).toBeUndefined()
    expect(story.written('n4').outcome).toMatchObject({ kind: 'written' })
  })

  test('does not succeed with one ack from the leaving and one from the joining replica', () => {
    const story = new Story(write, 'QUORUM', prepared).begin()
    expect(story.written('n3').written('n4').outcome).toBeUndefined()
  })

  test('fails without sending requests if too many replicas are down, and names them', () => {
    const story = new Story(write)
    story.down.add('n2').add('n3')
    expect(story.begin().asked).toEqual([])
    expect(story.outcome).toMatchObject({
      trouble: 'unavailable',
      short: [{ needed: 2, got: 0, missing: expect.arrayContaining([idOf('n2'), idOf('n3')]) }],
    })
  })

  test('fails as soon as rejections make the consistency level unreachable', () => {
    const story = new Story(write).begin().answer('n2', { kind: 'refused', why: 'its disk failed' })
    expect(story.outcome).toBeUndefined()
    expect(story.lose('n3').outcome).toMatchObject({
      trouble: 'refused',
      said: [`${idOf('n2')}: its disk failed`, `${idOf('n3')}: unreachable`],
    })
  })

  test('times out at its deadline if replicas do not respond', () => {
    const story = new Story(write).begin().written('n1')
    expect(story.at(999).outcome).toBeUndefined()
    expect(story.at(1000).outcome).toMatchObject({ trouble: 'timeout', short: [{ got: 1 }] })
    expect(story.coordinator.wakeAt).toBe(Infinity)
  })

  test('fails if the keyspace or the ring does not exist', () => {
    const other: ReplicaCommand = { kind: 'read', key: encodeRowKey('none', encodeUtf8('a')) }
    expect(new Story(other).begin().outcome).toMatchObject({ trouble: 'no keyspace', epoch: 2 })
    const lost = new Story(write, 'ONE')
    lost.record = undefined
    expect(lost.begin().outcome).toMatchObject({ trouble: 'no keyspace', epoch: 0 })
  })
})

describe('an operation during a ring change', () => {
  test('catches up and retries after a stale-epoch response, discarding earlier responses', () => {
    const story = new Story(write).begin().written('n1')
    story.answer('n2', { kind: 'stale', epoch: prepared.epoch })
    expect(story.caughtUp).toBe(prepared.epoch)
    expect(story.lose('n3').outcome).toBeUndefined()
    story.asked = []
    story.news(prepared)
    expect(story.asked.sort()).toEqual(['n1 write', 'n2 write', 'n3 write', 'n4 write'])
    story.answer('n1', { kind: 'written' }, 1).answer('n4', { kind: 'written' }, 1)
    expect(story.written('n2').written('n4').outcome).toBeUndefined()
    expect(story.written('n1').outcome).toMatchObject({ kind: 'written', attempts: 2 })
  })

  test('retries if the read replicas change before it completes', () => {
    const story = new Story(read, 'QUORUM', prepared).begin()
    story.row('n1', version(1))
    story.record = readNew
    story.row('n2', version(1))
    expect(story.outcome).toBeUndefined()
    expect(story.asked.length).toBe(4)
    expect(story.row('n1', version(2)).row('n2', version(2)).outcome).toMatchObject({
      value: version(2),
      attempts: 2,
    })
  })

  test("does not retry if a new record leaves the key's replicas unchanged", () => {
    const story = new Story(write).begin().written('n1')
    story.news({ ...old, epoch: old.epoch + 1 })
    expect(story.written('n2').outcome).toMatchObject({ attempts: 1 })
  })

  test('reads from the old replica set until the movement switches reads to the new one', () => {
    const asked = (record: RingRecord): string[] =>
      new Story(read, 'ALL', record).begin().asked.sort()
    expect(asked(prepared)).toEqual(['n1 read', 'n2 read', 'n3 read'])
    expect(asked(readNew)).toEqual(['n1 read', 'n2 read', 'n4 read'])
  })
})

describe('a read', () => {
  test('contacts only the required replicas, and the rest if those are slow or fail', () => {
    const slow = new Story(read).begin()
    const first = [...slow.asked]
    expect(first.length).toBe(2)
    expect(slow.at(assertDefined(slow.coordinator.wakeAt, 'a hedge')).asked.length).toBe(3)
    const refused = new Story(read).begin()
    expect(refused.lose(assertDefined(first[0], 'the first').slice(0, 2)).asked.length).toBe(3)
  })

  test('skips replicas that are down', () => {
    const story = new Story(read)
    story.down.add('n1')
    expect(story.begin().asked.sort()).toEqual(['n2 read', 'n3 read'])
  })

  test.each([
    ['ONE', 1],
    ['QUORUM', 2],
  ] as const)('at %s uses stale replicas only as a last resort', (level, count) => {
    for (const name of ['n1', 'n2', 'n3']) {
      const story = new Story(read, level)
      story.behind.add(name)
      expect(story.begin().asked.length).toBe(count)
      expect(story.asked).not.toContain(`${name} read`)
    }
    const story = new Story(read, level)
    for (const name of ['n1', 'n2', 'n3']) story.behind.add(name)
    expect(story.begin().asked.length).toBe(count)
  })

  test('returns the newest version after repairing outdated replicas', () => {
    const story = new Story(read, 'ALL').begin()
    story.row('n1', version(3)).row('n2', null).row('n3', version(3))
    expect(story.asked.slice(3)).toEqual(['n2 write'])
    expect(story.outcome).toBeUndefined()
    expect(story.written('n2').outcome).toMatchObject({
      value: version(3),
      repaired: [idOf('n2')],
    })
  })

  test('does not wait for read repair if enough replicas already have the newest version', () => {
    const story = new Story(read).begin()
    story.at(story.coordinator.wakeAt)
    story.row('n1', version(3)).row('n2', version(2))
    expect(story.asked.slice(3)).toEqual(['n2 write'])
    expect(story.row('n3', version(3)).outcome).toMatchObject({ value: version(3) })
  })

  test('fails if read repair fails and no other replica has the version', () => {
    const story = new Story(read).begin()
    story.row('n1', version(3)).row('n2', version(2)).lose('n2')
    expect(story.outcome).toBeUndefined()
    expect(story.lose('n3').outcome).toMatchObject({ trouble: 'refused' })
  })

  test('replays a hinted write even if a majority missed it', () => {
    const story = new Story(read, 'QUORUM', old, 'n3').begin()
    expect(story.asked.sort()).toEqual(['n1 read', 'n2 read', 'n3 read'])
    expect(story.row('n2', null).row('n3', null).outcome).toBeUndefined()
    expect(story.row('n1', version(5)).asked).toContain('n3 write')
    expect(story.written('n3').written('n2').outcome).toMatchObject({ kind: 'row' })
  })

  test('returns null if no replica has the row', () => {
    const story = new Story(read).begin().row('n1', null).row('n2', null)
    expect(story.outcome).toMatchObject({ kind: 'row', value: null, repaired: [] })
  })
})

const said = fc.constantFrom('yes', 'no', 'stale', 'lost')

test('a write succeeds exactly when both replica sets reach the level, for any response order', () => {
  const all = ['n1', 'n2', 'n3', 'n4']
  const answers = fc
    .shuffledSubarray(all)
    .chain((order) => fc.tuple(fc.constant(order), fc.array(said, { minLength: 4, maxLength: 4 })))
  fc.assert(
    fc.property(answers, ([order, words]) => {
      const story = new Story(write, 'QUORUM', prepared).begin()
      const yes: string[] = []
      order.forEach((name, i) => {
        if (story.isOver) return
        if (words[i] === 'yes') yes.push(name)
        if (words[i] === 'yes') story.written(name)
        else if (words[i] === 'no') story.answer(name, { kind: 'refused', why: 'no' })
        else if (words[i] === 'stale') story.answer(name, { kind: 'stale', epoch: 99 })
        else story.lose(name)
        const among = (set: string[]): number => set.filter((each) => yes.includes(each)).length
        const enough = among(['n1', 'n2', 'n3']) >= 2 && among(['n1', 'n2', 'n4']) >= 2
        expect(story.outcome?.kind === 'written').toBe(enough)
      })
    }),
  )
})

test('a read returns the newest version received, and leaves it on a quorum', () => {
  const held = fc.array(fc.option(fc.nat(3).map(version)), { minLength: 3, maxLength: 3 })
  fc.assert(
    fc.property(held, fc.shuffledSubarray(['n1', 'n2', 'n3'], { minLength: 3 }), (rows, order) => {
      const story = new Story(read, 'QUORUM').begin()
      story.at(story.coordinator.wakeAt)
      const stored = new Map(order.map((name, i) => [name, rows[i] ?? null]))
      for (const name of order) if (!story.isOver) story.row(name, stored.get(name) ?? null)
      for (const name of order)
        if (story.asked.includes(`${name} write`) && !story.isOver) story.written(name)
      const { outcome } = story
      if (outcome?.kind !== 'row') throw new Error('no answer')
      const value = outcome.value ?? undefined
      const heard = rows.filter((row) => row !== null)
      const holders = order.filter((name, i) => {
        const row = rows[i]
        const same = row && value ? compareBytes(row, value) === 0 : !row && !value
        return same || story.asked.includes(`${name} write`)
      })
      expect(holders.length).toBeGreaterThanOrEqual(2)
      const first = rows.slice(0, 2).filter((row) => row !== null)
      for (const row of first) expect(compareBytes(row, value ?? version(0))).toBeLessThanOrEqual(0)
      expect(value === undefined || heard.some((row) => compareBytes(row, value) === 0)).toBe(true)
    }),
  )
})
