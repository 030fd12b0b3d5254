/**
 * Tests fenced rows under delayed, reordered and lost messages. A former lock holder must not
 * change anything that its successor has seen.
 */
import { expect, test } from '@jest/globals'
import { Random } from '../../../../src/base/random.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { MAX_CLOCK_AHEAD_MS } from '../../../../src/features/kv/core/hybrid-clock.ts'
import {
  decodeRowVersion,
  encodeRowVersion,
  type Fence,
} from '../../../../src/features/kv/core/version.ts'
import { ClientHistory } from '../../../../simulations/swarm/ring/checkers/history.ts'
import { sample } from '../../../harness/soak.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../../cluster/fixture.ts'
import type { ClientOperation } from './data-cluster/clients.ts'
import { NO_LOSS, RandomConditions } from './data-cluster/conditions.ts'
import { DataCluster } from './data-cluster/data-cluster.ts'
import { START_TIME } from './data-cluster/gossip.ts'

const NAMES = ['n1', 'n2', 'n3'] as const
const ring = withKeyspace(bootstrapRing(...NAMES))
const key = encodeUtf8('row')
const RUNS = sample(300, 30)

function createCluster(seed: number, options?: typeof NO_LOSS): DataCluster {
  return new DataCluster(ring, new RandomConditions(seed, options))
}

/** Returns a description of the first fencing violation in the client history, or undefined. */
function findFencingViolation(history: readonly ClientOperation[]): string | undefined {
  const writes = new Map(
    history.flatMap((operation) =>
      operation.value ? [[operation.value, operation] as const] : [],
    ),
  )
  const completed = history.filter(({ completedAt }) => completedAt !== undefined)
  for (const read of completed.filter(({ value }) => value === undefined)) {
    const value = read.valueRead ?? null
    const writer = value === null ? undefined : writes.get(value)
    for (const earlier of completed.filter(
      ({ completedAt = Infinity }) => completedAt < read.startedAt,
    )) {
      const seen = earlier.value === undefined ? (earlier.valueRead ?? null) : earlier.value
      // A null result cannot be attributed to a particular write, so it is not checked.
      if (value !== null && value !== seen && getToken(writer) < getToken(earlier))
        return `${value} of token ${getToken(writer)} is read at ${read.startedAt} after ${seen} under ${getToken(earlier)}`
      const isOlder = (writer?.completedAt ?? (writer ? Infinity : -1)) < earlier.startedAt
      if (value !== null && earlier.value !== undefined && isOlder && value !== earlier.value)
        return `${value} was read at ${read.startedAt}, but ${earlier.value} had overwritten it`
    }
  }
  return undefined
}

function getToken(operation: ClientOperation | undefined): number {
  return operation?.fence?.token ?? 0
}

async function runRandomWorkload(seed: number): Promise<DataCluster> {
  const cluster = createCluster(seed)
  const random = Random.from(seed).fork('clients')
  let token = 1
  let values = 0
  for (let i = 0; i < 36; i++) {
    if (random.int(5) === 0) token++
    const presentedToken = random.int(3) === 0 ? Math.max(1, token - 1) : token
    const fence = random.int(8) === 0 ? undefined : { lock: 'a', token: presentedToken }
    cluster.clients.submit(random.int(2) === 0 ? { fence } : { fence, value: `v${++values}` })
    await cluster.advance(random.between(0, 20))
  }
  await cluster.clients.runUntilIdle()
  await cluster.clients.run()
  return cluster
}

test("a former holder's write never becomes visible after its successor's operation completes", async () => {
  const counts = { succeeded: 0, failed: 0 }
  for (let seed = 1; seed <= RUNS; seed++) {
    const { operations } = (await runRandomWorkload(seed)).clients
    expect([seed, findFencingViolation(operations)]).toEqual([seed, undefined])
    for (const { outcome } of operations)
      counts[outcome?.kind === 'failed' ? 'failed' : 'succeeded'] += 1
  }
  expect(counts.succeeded).toBeGreaterThan(10 * RUNS)
  expect(counts.failed).toBeGreaterThan(RUNS / 2)
})

test('a guarded row accepts only the current token until a holder deletes it', async () => {
  const cluster = createCluster(1, NO_LOSS)
  const run = (fence: Fence | undefined, value?: string | null) =>
    cluster.clients.run({ fence, value })
  /** Returns the guard that rejected the operation, or else the kind of its outcome. */
  const getOutcome = async (fence: Fence | undefined, value?: string | null): Promise<unknown> => {
    const { outcome } = await run(fence, value)
    return outcome?.kind === 'failed' ? outcome.guard : outcome?.kind
  }
  expect(await getOutcome(undefined, 'plain')).toBe('written')
  expect((await run({ lock: 'a', token: 5 })).valueRead).toBe('plain')
  expect(await getOutcome(undefined, 'late')).toMatchObject({ lock: 'a', token: 5, free: false })
  expect(await getOutcome({ lock: 'a', token: 4 }, 'late')).toMatchObject({ lock: 'a', token: 5 })
  expect(await getOutcome({ lock: 'b', token: 9 }, 'late')).toMatchObject({ lock: 'a', token: 5 })
  expect(await getOutcome({ lock: 'b', token: 9 })).toMatchObject({ lock: 'a', token: 5 })
  expect(await getOutcome({ lock: 'a', token: 6 }, 'mine')).toBe('written')
  expect(await getOutcome({ lock: 'a', token: 5 })).toMatchObject({ lock: 'a', token: 6 })
  expect((await run(undefined)).valueRead).toBe('mine')

  expect(await getOutcome({ lock: 'a', token: 6 }, null)).toBe('written')
  expect(await getOutcome(undefined, 'anybody')).toBe('written')
  expect(await getOutcome(undefined, 'anybody again')).toBe('written')
  expect(await getOutcome({ lock: 'a', token: 5 }, 'late')).toMatchObject({ lock: 'a', token: 6 })
  expect((await run(undefined)).valueRead).toBe('anybody again')
  expect((await run({ lock: 'a', token: 7 })).valueRead).toBe('anybody again')
  expect(await getOutcome(undefined, 'late')).toMatchObject({ lock: 'a', token: 7, free: false })
})

test("an unfenced write inherits the row's guard, so a write with an older token cannot supersede it", async () => {
  const cluster = createCluster(1, NO_LOSS)
  await cluster.clients.run({ fence: { lock: 'a', token: 6 }, value: null })
  const { outcome } = await cluster.clients.run({ value: 'anybody' })
  const storedVersion = outcome?.kind === 'written' ? outcome.version : new Uint8Array()
  const guard = { lock: 'a', token: 6, own: true, free: true }
  expect(decodeRowVersion(storedVersion)).toMatchObject({ value: encodeUtf8('anybody'), guard })

  const stamp = { millis: START_TIME + 9 * MAX_CLOCK_AHEAD_MS, counter: 0, hostId: hostIdFor('n1') }
  const history = new ClientHistory('shop', ['dc1'])
  const violations = [5, 6].map((token) => {
    const version = encodeRowVersion({ stamp, value: key, guard: { ...guard, token } })
    const lowerBound = [{ scope: 'quorum', versions: [version], count: 1 }] as const
    return history.checkNotShadowed('row', lowerBound, storedVersion)
  })
  expect(violations).toEqual([undefined, expect.stringContaining('hidden')])
})
