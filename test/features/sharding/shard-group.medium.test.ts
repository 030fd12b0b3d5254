/** Tests shard groups from the application's point of view: shard handover and request routing. */
import { expect, jest, test } from '@jest/globals'
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
import { assertDefined } from '../../../src/base/assert.ts'
import { monotonic } from '../../../src/agent/system/clock.ts'
import { RpcError } from '../../../src/base/rpc.ts'
import { WORK_STOP_MS } from '../../../src/cluster/lock-durations.ts'
import { deferred } from '../../../src/agent/system/deferred.ts'
import { LockError } from '../../../src/features/locks/agent/lock-error.ts'
import { forwardToOwner } from '../../../src/features/sharding/agent/forwarding.ts'
import { ShareError } from '../../../src/features/sharding/agent/share-error.ts'
import type { ShareReply } from '../../../src/features/sharding/agent/share-messages.ts'
import type { Share, ShareOptions } from '../../../src/features/sharding/agent/shared-group.ts'
import { advanceUntil, advanceUntilSettled, withFakeTimers } from '../../harness/fake-timers.ts'
import { awaitWithTimeout, until } from '../../harness/until.ts'
import { FakeShardCluster } from './fake-shard-cluster.ts'

const SHARD_COUNT = 256
const KEYS = Array.from({ length: 50 }, (_, i) => `room ${i}`)
const decodeText = (bytes: Uint8Array): string => new TextDecoder().decode(bytes)
const encodeText = (text: string): Uint8Array => new TextEncoder().encode(text)

/** Adds an agent to the group. Its replies contain its name. */
function addGroupMember(
  cluster: FakeShardCluster,
  hostId: string,
  options: Partial<ShareOptions> = {},
): Share {
  cluster.addAgent(hostId)
  const echo = (_shard: number, key: string, request: Uint8Array): Uint8Array =>
    encodeText(`${hostId} has ${key}: ${decodeText(request)}`)
  return cluster.joinGroup(hostId, 'rooms', { parts: SHARD_COUNT, answer: echo, ...options })
}

/** Returns a key of the given shard. */
function findKey(share: Share, part: number | undefined): string {
  return assertDefined(
    KEYS.find((key) => share.partOf(key) === part),
    'a key',
  )
}

/** Advances virtual time in steps, between which promises and immediates run. */
async function advanceBy(durationMs: number, stepMs = 250): Promise<void> {
  for (let elapsedMs = 0; elapsedMs < durationMs; elapsedMs += stepMs) {
    await turn()
    jest.advanceTimersByTime(stepMs)
  }
  await turn()
}

/** Returns whether every shard has exactly one owner and every member owns some. */
function isFullyAssigned(...shares: readonly Share[]): boolean {
  const ownedShards = shares.flatMap((share) => share.own)
  const isEveryMemberUsed = shares.every((share) => share.own.length > 0)
  return (
    isEveryMemberUsed &&
    ownedShards.length === SHARD_COUNT &&
    new Set(ownedShards).size === SHARD_COUNT
  )
}

test('a new member takes over an equal share, and no shard ever has two owners', async () => {
  const cluster = new FakeShardCluster()
  const a = addGroupMember(cluster, 'a')
  const b = addGroupMember(cluster, 'b')
  const c = addGroupMember(cluster, 'c')
  await until(() => isFullyAssigned(a, b, c))
  expect([a, b, c].map((share) => share.own.length).sort()).toEqual([85, 85, 86])
  const d = addGroupMember(cluster, 'd')
  await until(() => isFullyAssigned(a, b, c, d))
  expect([a, b, c, d].map((share) => share.own.length)).toEqual([64, 64, 64, 64])
  expect(cluster.ownershipConflicts).toEqual([])
  expect(cluster.warnings).toEqual([])
  // A stable group makes no further lock requests.
  const requestsBefore = cluster.lockRequestCount
  await new Promise((resolve) => setTimeout(resolve, 50))
  expect(cluster.lockRequestCount).toBe(requestsBefore)
})

test('the shards of a dead member move with higher tokens once its locks expire', async () => {
  const cluster = new FakeShardCluster()
  const a = addGroupMember(cluster, 'a')
  const b = addGroupMember(cluster, 'b')
  await until(() => isFullyAssigned(a, b))
  const [orphanedShard = -1] = b.own
  cluster.kill('b')
  expect(a.own).not.toContain(orphanedShard)
  await until(() => a.owner(KEYS[0] ?? '')?.hostId === 'a')
  cluster.expireDeadSessions()
  await until(() => isFullyAssigned(a))
  const [first = 0, second = 0] = cluster.fencingTokens.get(`rooms/${orphanedShard}`) ?? []
  expect(second).toBeGreaterThan(first)
  expect(cluster.ownershipConflicts).toEqual([])
})

test('close stops all shards and hands them over', async () => {
  const cluster = new FakeShardCluster()
  const stoppedShards: number[] = []
  const a = addGroupMember(cluster, 'a')
  const b = addGroupMember(cluster, 'b', { stop: (shard) => void stoppedShards.push(shard) })
  await until(() => isFullyAssigned(a, b))
  const { length } = b.own
  await b.close()
  expect([b.own, stoppedShards.length]).toEqual([[], length])
  await until(() => isFullyAssigned(a))
  expect(cluster.ownershipConflicts).toEqual([])
  await expect(b.ask('x', encodeText('y'))).rejects.toMatchObject({ code: 'share.closed' })
})

test('agent shutdown waits for a group that is already closing', async () => {
  const cluster = new FakeShardCluster()
  const stopStarted = deferred<undefined>()
  const saved = deferred<undefined>()
  const calls: string[] = []
  const shares = cluster.addAgent('a')
  const stop = async (): Promise<void> => {
    stopStarted.resolve(undefined)
    await saved.promise
    calls.push('saved')
  }
  const a = cluster.joinGroup('a', 'rooms', { parts: 1, stop })
  await until(() => a.own.length === 1)
  const closing = a.close()
  await stopStarted.promise
  const closed = shares.close(Infinity).then(() => calls.push('closed'))
  await new Promise((resolve) => setTimeout(resolve, 20))
  saved.resolve(undefined)
  await Promise.all([closing, closed])
  expect(calls).toEqual(['saved', 'closed'])
})

test('a request from any member is handled by the owner of the key', async () => {
  const cluster = new FakeShardCluster()
  const shares = [
    addGroupMember(cluster, 'a'),
    addGroupMember(cluster, 'b'),
    addGroupMember(cluster, 'c'),
  ]
  // No shard has started yet, so the first requests have to wait.
  for (const key of KEYS) {
    const answers = await Promise.all(shares.map((share) => share.ask(key, encodeText('hi'))))
    const owner = assertDefined(shares[0]?.owner(key), key).hostId
    expect(answers.map(decodeText)).toEqual(shares.map(() => `${owner} has ${key}: hi`))
  }
})

test('a request in flight completes before the handover, and later requests go to the new owner', async () => {
  const cluster = new FakeShardCluster()
  const slow = deferred<Uint8Array>()
  const calls: string[] = []
  const a = addGroupMember(cluster, 'a', {
    answer: () => slow.promise,
    stop: (shard) => void calls.push(`a stops ${shard}`),
  })
  await until(() => a.own.length === SHARD_COUNT)
  const b = addGroupMember(cluster, 'b', { start: (shard) => void calls.push(`b starts ${shard}`) })
  await until(() => isFullyAssigned(a, b))
  const key = assertDefined(
    KEYS.find((each) => a.owner(each)?.hostId === 'a'),
    'a key',
  )
  const shard = a.partOf(key)
  const first = b.ask(key, encodeText('1'))
  await new Promise((resolve) => setImmediate(resolve))
  const closing = a.close()
  const second = b.ask(key, encodeText('2'))
  await until(() => b.owner(key)?.hostId === 'b')
  expect(calls).not.toContain(`a stops ${shard}`)
  slow.resolve(encodeText('late'))
  expect(decodeText(await first)).toBe('late')
  expect(decodeText(await second)).toBe(`b has ${key}: 2`)
  await closing
  expect(calls.indexOf(`a stops ${shard}`)).toBeLessThan(calls.indexOf(`b starts ${shard}`))
  expect(cluster.ownershipConflicts).toEqual([])
})

/** Creates members a and b, and returns a with a key that b owns. */
async function createRequesterAndOwner() {
  const cluster = new FakeShardCluster()
  const a = addGroupMember(cluster, 'a')
  const b = addGroupMember(cluster, 'b')
  await until(() => isFullyAssigned(a, b))
  const key = assertDefined(
    KEYS.find((each) => a.owner(each)?.hostId === 'b'),
    'a key',
  )
  return { cluster, a, key }
}

test('a request to a hung owner is retried when it is marked down, but only if repeatable', async () => {
  const { cluster, a, key } = await createRequesterAndOwner()
  cluster.unresponsive.add('b')
  const repeated = a.ask(key, encodeText('1'), { repeatable: true })
  const unrepeatable = a.ask(key, encodeText('2'))
  cluster.kill('b')
  cluster.expireDeadSessions()
  await expect(unrepeatable).rejects.toMatchObject({ code: 'share.unsure' })
  expect(decodeText(await repeated)).toBe(`a has ${key}: 1`)
})

test('no request is sent to an owner that is known to be down', async () => {
  const { cluster, a, key } = await createRequesterAndOwner()
  // No member.down event follows that could abort a request to b.
  cluster.down.add('b')
  cluster.unresponsive.add('b')
  await expect(a.ask(key, encodeText('1'), { wait: 500 })).rejects.toMatchObject({
    code: 'share.late',
  })
})

test('a request to an owner that announces its stop, and then dies, ends before its timeout', () =>
  withFakeTimers(async () => {
    const cluster = new FakeShardCluster()
    const a = addGroupMember(cluster, 'a', { parts: 2 })
    const b = addGroupMember(cluster, 'b', { parts: 2, answer: () => new Promise(() => undefined) })
    await advanceUntil(() => a.own.length === 1 && b.own.length === 1)
    const key = findKey(b, b.own[0])
    const reply = a.ask(key, encodeText('1'), { wait: Infinity }).catch((error: unknown) => error)
    cluster.announceStop('b')
    await advanceBy(1000)
    expect(await Promise.race([reply, Promise.resolve('pending')])).toBe('pending')
    await advanceBy(10_000)
    expect(await advanceUntilSettled(reply)).toMatchObject({ code: 'share.unsure' })
  }))

test('in stop, the owner of a key is the instance that starts its shard next', async () => {
  const cluster = new FakeShardCluster()
  const named = new Map<number, string | undefined>()
  const handovers: [string | undefined, string][] = []
  const shares = new Map<string, Share>()
  const join = (hostId: string): void => {
    const share: Share = addGroupMember(cluster, hostId, {
      parts: 8,
      start: (part) => named.has(part) && handovers.push([named.get(part), hostId]),
      stop: (part) => named.set(part, share.owner(findKey(share, part))?.hostId),
    })
    shares.set(hostId, share)
  }
  const isSettled = (): boolean =>
    [...shares.values()].every(({ own }) => own.length >= Math.floor(8 / shares.size)) &&
    [...shares.values()].flatMap(({ own }) => own).length === 8
  for (const hostId of ['a', 'b', 'c', 'd']) {
    join(hostId)
    await until(isSettled)
  }
  for (const hostId of ['a', 'b', 'c']) {
    await shares.get(hostId)?.close()
    shares.delete(hostId)
    await until(isSettled)
  }
  expect(handovers.length).toBeGreaterThan(8)
  expect(handovers.filter(([expected, actual]) => expected !== actual)).toEqual([])
  await shares.get('d')?.close()
  expect(new Set(named.values())).toEqual(new Set([undefined]))
})

test('requests that a leaving instance has begun, or needs for an answer, reach the next owner', async () => {
  const cluster = new FakeShardCluster()
  const called = deferred<undefined>()
  const resumed = deferred<undefined>()
  const a: Share = addGroupMember(cluster, 'a', {
    parts: 2,
    answer: async () => {
      called.resolve(undefined)
      await resumed.promise
      return a.ask(findKey(a, 1), encodeText('nested'))
    },
  })
  await until(() => a.own.length === 2)
  const outer = a.ask(findKey(a, 0), encodeText('outer'))
  await called.promise
  addGroupMember(cluster, 'b', { parts: 2 })
  const closed = a.close()
  const begun = a.ask(findKey(a, 0), encodeText('begun'))
  resumed.resolve(undefined)
  expect((await Promise.all([outer, begun])).map(decodeText)).toEqual([
    `b has ${findKey(a, 1)}: nested`,
    `b has ${findKey(a, 0)}: begun`,
  ])
  await closed
})

test('a request of the last instance fails with share.closed when that instance leaves', async () => {
  const a = addGroupMember(new FakeShardCluster(), 'a')
  const reply = a.ask('lobby', encodeText('1'), { wait: Infinity })
  void a.close()
  await expect(reply).rejects.toMatchObject({ code: 'share.closed' })
})

test("a lost lock aborts the shard's signal, and the shard restarts", async () => {
  const cluster = new FakeShardCluster()
  const signals: AbortSignal[] = []
  const a = addGroupMember(cluster, 'a', {
    parts: 1,
    start: (_shard, { signal }) => void signals.push(signal),
  })
  await until(() => a.own.length === 1)
  cluster.expireLease('rooms/0')
  expect(signals[0]?.aborted).toBe(true)
  await until(() => signals.length === 2 && a.own.length === 1)
  expect(signals[1]?.aborted).toBe(false)
  expect(cluster.fencingTokens.get('rooms/0')).toEqual([1, 2])
})

/** Creates a group with one shard and a request whose handler waits for `answer`. */
async function startPendingRequest(options: Partial<ShareOptions> = {}) {
  const cluster = new FakeShardCluster()
  const handlerCalled = deferred<undefined>()
  const answer = deferred<Uint8Array>()
  const calls: string[] = []
  const a = addGroupMember(cluster, 'a', {
    parts: 1,
    start: () => void calls.push('start'),
    stop: () => void calls.push('stop'),
    answer: () => {
      handlerCalled.resolve(undefined)
      return answer.promise
    },
    ...options,
  })
  await until(() => a.own.length === 1)
  const reply = a.ask('key', encodeText('1')).then(decodeText, (error: unknown) => error)
  await handlerCalled.promise
  return { cluster, a, calls, answer, reply }
}

test('a lost shard stops immediately, and its request in flight fails with share.unsure', async () => {
  const { cluster, a, calls, answer, reply } = await startPendingRequest()
  cluster.expireLease('rooms/0')
  expect(await reply).toMatchObject({ code: 'share.unsure' })
  // The shard does not restart while the old handler is still running.
  expect(calls).toEqual(['start', 'stop'])
  answer.resolve(encodeText('late'))
  await until(() => a.own.length === 1)
  expect(calls).toEqual(['start', 'stop', 'start'])
})

test('a reply produced when the lease has nearly expired fails with share.unsure', async () => {
  const { cluster, answer, reply } = await startPendingRequest()
  cluster.leaseLeftMs = WORK_STOP_MS / 2
  answer.resolve(encodeText('late'))
  expect(await reply).toMatchObject({ code: 'share.unsure' })
})

test('the request timeout also applies if the owner is local', async () => {
  const { a, answer } = await startPendingRequest()
  const reply = a.ask('key', encodeText('2'), { wait: 20 }).catch((error: unknown) => error)
  const first = await awaitWithTimeout(reply, 'the timeout of the request')
  answer.resolve(encodeText('late'))
  expect(first).toMatchObject({ code: 'share.unsure' })
})

test('stop is not called once the lease has expired', async () => {
  const { cluster, a, calls, answer } = await startPendingRequest()
  cluster.leaseLeftMs = 0
  cluster.expireLease('rooms/0')
  answer.resolve(encodeText('late'))
  await until(() => cluster.warnings.length === 1)
  cluster.leaseLeftMs = Infinity
  await until(() => a.own.length === 1)
  expect(calls).toEqual(['start', 'start'])
})

test('a shard whose start throws is released with a warning and retried', async () => {
  const cluster = new FakeShardCluster()
  let tries = 0
  const a = addGroupMember(cluster, 'a', {
    parts: 1,
    start: () => {
      if (++tries === 1) throw new Error('no room')
    },
  })
  await until(() => a.own.length === 1)
  expect(tries).toBe(2)
  expect(cluster.warnings).toEqual([expect.stringMatching(/rooms.*`start`.* 0 .*no room$/)])
})

/**
 * Gives the only shard to an instance on which one callback takes the given time when it is first
 * called. Returns once that call has begun, or for `stop`, once the shard is served.
 */
async function startSlowInstance(slow: 'start' | 'answer' | 'stop', durationMs: number) {
  const cluster = new FakeShardCluster()
  const calls: string[] = []
  const signals: AbortSignal[] = []
  const call = async (name: typeof slow): Promise<Uint8Array> => {
    const isSlow = name === slow && !calls.includes(name)
    calls.push(name)
    if (isSlow)
      await new Promise((resolve) => durationMs < Infinity && setTimeout(resolve, durationMs))
    calls.push(`${name} returned`)
    return encodeText('a')
  }
  const a = addGroupMember(cluster, 'a', {
    parts: 1,
    start: (_part, { signal }) => {
      signals.push(signal)
      return call('start')
    },
    answer: () => call('answer'),
    stop: () => call('stop'),
  })
  const reply = a.ask('key', encodeText('1'), { wait: Infinity }).then(decodeText, getCode)
  await advanceUntil(() => calls.includes(slow === 'stop' ? 'answer returned' : slow))
  return { cluster, a, calls, signals, reply }
}

const getCode = (error: unknown): unknown => (error instanceof ShareError ? error.code : error)

const CALLBACKS = ['start', 'answer', 'stop'] as const
const HUNG_CASES = CALLBACKS.flatMap((name) =>
  (['close', 'shutdown', 'lost lock'] as const).map((cause) => [name, cause] as const),
)

test.each(HUNG_CASES)('a shard outlives a call of %s that hangs at a %s', (name, cause) =>
  withFakeTimers(async () => {
    const { cluster, a, calls, reply } = await startSlowInstance(name, Infinity)
    let next = a
    let isClosed = cause === 'lost lock'
    if (cause === 'lost lock') cluster.expireLease('rooms/0')
    else {
      const shares = cluster.agents.get('a')?.shares
      next = addGroupMember(cluster, 'b', { parts: 1 })
      const closed = cause === 'close' ? a.close() : shares?.close(monotonic() + 4000)
      void closed?.then(() => (isClosed = true))
    }
    await advanceBy(cause === 'shutdown' ? 5000 : 65_000)
    expect([isClosed, next.own]).toEqual([true, [0]])
    expect(cluster.warnings.at(-1)).toMatch(new RegExp(`rooms.*\`${name}\` of shard 0`))
    if (name === 'answer') {
      expect(await advanceUntilSettled(reply)).toBe('share.unsure')
      expect(calls).toContain('stop returned')
    }
    await advanceUntilSettled(Promise.all([a.close(), next.close(), reply]))
  }),
)

test.each([
  ['start', 50_000, 1],
  ['stop', 50_000, 1],
  ['stop', 10_000, 0],
  ['answer', 9000, 0],
  ['answer', 50_000, 1],
] as const)('a handover waits for a call of %s that takes %d ms', (name, durationMs, warnings) =>
  withFakeTimers(async () => {
    const { cluster, calls, reply } = await startSlowInstance(name, durationMs)
    addGroupMember(cluster, 'b', { parts: 1, start: () => calls.push('next owner') })
    void cluster.agents.get('a')?.shares.close(Infinity)
    await advanceBy(durationMs + 2000)
    expect(calls.slice(-2)).toEqual(['stop returned', 'next owner'])
    expect(await advanceUntilSettled(reply)).not.toMatch(/^share/)
    expect([cluster.warnings.length, cluster.ownershipConflicts]).toEqual([warnings, []])
  }),
)

test.each(
  (['start', 'answer'] as const).flatMap((name) =>
    [5000, 70_000, 290_000].map((ageMs) => [name, ageMs] as const),
  ),
)('a handover waits a minute for a call of %s that began %d ms earlier', (name, ageMs) =>
  withFakeTimers(async () => {
    const { cluster, calls, reply } = await startSlowInstance(name, ageMs + 58_000)
    await advanceBy(ageMs, 1000)
    addGroupMember(cluster, 'b', { parts: 1, start: () => calls.push('next owner') })
    void cluster.agents.get('a')?.shares.close(Infinity)
    await advanceBy(65_000, 1000)
    expect(calls.slice(-4)).toEqual([`${name} returned`, 'stop', 'stop returned', 'next owner'])
    expect(await advanceUntilSettled(reply)).not.toMatch(/^share/)
  }),
)

test('close calls stop within the 20 s of a supervisor, although a request hangs', () =>
  withFakeTimers(async () => {
    const { a, calls, reply } = await startSlowInstance('answer', Infinity)
    void a.close()
    await advanceBy(9000)
    expect(calls.at(-1)).toBe('answer')
    await advanceBy(2000)
    expect([calls.at(-1), await reply]).toEqual(['stop returned', 'share.unsure'])
  }))

test('a hung request does not fail the next one after a lost lock', () =>
  withFakeTimers(async () => {
    const { cluster, a } = await startSlowInstance('answer', Infinity)
    cluster.expireLease('rooms/0')
    const next = a.ask('key', encodeText('2')).then(decodeText, getCode)
    await advanceBy(16_000)
    expect(await next).toBe('a')
  }))

test.each([
  [35_000, 'a'],
  [Infinity, 'share.unsure'],
])(
  'a shutdown during a handover shares its time between a request of %d ms and stop',
  (durationMs, outcome) =>
    withFakeTimers(async () => {
      const { cluster, calls, reply } = await startSlowInstance('answer', durationMs)
      void cluster.agents.get('a')?.shares.close(Infinity)
      await advanceBy(30_000, 1000)
      void cluster.agents.get('a')?.shares.close(monotonic() + 15_000)
      await advanceBy(9000)
      expect([calls.at(-1), await reply]).toEqual(['stop returned', outcome])
    }),
)

test.each([
  [240_000, [false], ['start']],
  [358_000, [true], ['start', 'stop', 'start']],
  [Infinity, [true], ['start', 'start']],
])('an assigned shard whose start takes %d ms is served in the end', (durationMs, aborts, order) =>
  withFakeTimers(async () => {
    const { calls, signals, reply } = await startSlowInstance('start', durationMs)
    const listAborts = (): boolean[] => signals.map(({ aborted }) => aborted)
    await advanceBy(295_000, 1000)
    expect(listAborts()).toEqual([false])
    await advanceBy(60_000, 1000)
    expect(listAborts()).toEqual(aborts)
    await advanceBy(15_000, 1000)
    expect(calls.filter((call) => call === 'start' || call === 'stop')).toEqual(order)
    expect(await advanceUntilSettled(reply)).toBe('a')
  }),
)

test.each([
  ['lock.majority', 1],
  ['lock.ring', 0],
] as const)('a shard whose lock request fails with %s causes %d warnings', (code, count) =>
  withFakeTimers(async () => {
    const cluster = new FakeShardCluster()
    cluster.lockError = new LockError(code, 'Locks are not available.')
    const a = addGroupMember(cluster, 'a', { parts: 1 })
    await advanceUntil(() => cluster.lockRequestCount === 1)
    cluster.lockError = undefined
    await advanceUntil(() => a.own.length === 1)
    expect(cluster.warnings).toHaveLength(count)
  }),
)

test('a warning does not hide one of another cause', async () => {
  const cluster = new FakeShardCluster()
  const fail = (): Promise<never> => Promise.reject(new Error('no disk'))
  const a = addGroupMember(cluster, 'a', {
    parts: 2,
    start: (part) => part === 0 && fail(),
    stop: fail,
  })
  await until(() => a.own.length === 1 && cluster.warnings.length > 0)
  await a.close()
  expect(cluster.warnings).toContainEqual(expect.stringMatching(/`stop` of shard 1.*no disk/))
})

test('joining with a different shard count, twice, or with invalid options is rejected', async () => {
  const cluster = new FakeShardCluster()
  const a = addGroupMember(cluster, 'a', { parts: 2 })
  expect(() => addGroupMember(cluster, 'b', { parts: 4 })).toThrow(
    expect.objectContaining({ code: 'share.parts', message: expect.stringMatching(/ 2 .* 4 /) }),
  )
  expect(() => addGroupMember(cluster, 'c', { parts: 3 })).toThrow(/power of two up to 4096/)
  expect(() => cluster.joinGroup('a', 'rooms', { parts: 2 })).toThrow(
    expect.objectContaining({ code: 'share.twice' }),
  )
  expect(() => cluster.joinGroup('a', 'ro\noms', { parts: 2 })).toThrow(
    expect.objectContaining({ code: 'share.name' }),
  )
  // Simulates two members that join concurrently, before either has seen the other.
  cluster.isGossipBlocked = true
  const d = addGroupMember(cluster, 'd', { parts: 4 })
  cluster.isGossipBlocked = false
  cluster.emitRingChanged()
  await until(() => a.own.length === 2 && d.own.length === 0)
  await expect(d.ask('x', encodeText('y'))).rejects.toMatchObject({ code: 'share.parts' })
})

test.each<unknown>(['hello', new Uint16Array([300])])(
  '%j is neither a request nor a response',
  async (value) => {
    const notBytes = value as Uint8Array
    const a = addGroupMember(new FakeShardCluster(), 'a', { answer: () => notBytes })
    await expect(a.ask('lobby', notBytes)).rejects.toThrow(TypeError)
    await expect(a.ask('lobby\ud83d', encodeText('x'))).rejects.toThrow(TypeError)
    await expect(a.ask('lobby', encodeText('x'))).rejects.toMatchObject({ code: 'share.failed' })
  },
)

test('a request that may have been executed is retried only if it is repeatable', async () => {
  const pause = (maxMs: number) => sleep(maxMs)
  const createScriptedOwner = (...script: readonly (ShareReply | RpcError)[]) => {
    const remaining = [...script]
    return {
      now: monotonic,
      backOff: pause,
      findOwner: () => 'a',
      send: () => {
        const next = assertDefined(remaining.shift(), 'a reply')
        return next instanceof Error ? Promise.reject(next) : Promise.resolve(next)
      },
    }
  }
  const answered = { kind: 'answered', bytes: encodeText('yes') } as const
  const broken = new RpcError('broken', 'the connection broke')
  const unreachable = new RpcError('unreachable', 'nobody listens there')
  await expect(forwardToOwner(createScriptedOwner(broken), {})).rejects.toMatchObject({
    code: 'share.unsure',
    waiting: true,
  })
  expect(
    decodeText(await forwardToOwner(createScriptedOwner(broken, answered), { repeatable: true })),
  ).toBe('yes')
  expect(decodeText(await forwardToOwner(createScriptedOwner(unreachable, answered), {}))).toBe(
    'yes',
  )
  const failed = forwardToOwner(createScriptedOwner({ kind: 'failed', why: 'no such room' }), {})
  await expect(failed).rejects.toThrow('no such room')
  const noOwner = {
    findOwner: () => undefined,
    send: () => Promise.reject(unreachable),
    now: monotonic,
    backOff: pause,
  }
  await expect(forwardToOwner(noOwner, { wait: 30 })).rejects.toMatchObject({ code: 'share.late' })
})

test('the owner of a key is known immediately after joining', async () => {
  const rooms = addGroupMember(new FakeShardCluster(), 'a')
  expect(rooms.owner('lobby')?.hostId).toBe('a')
  await rooms.close()
})

test('a wait of NaN falls back to the default timeout with a warning', async () => {
  const warned = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  jest.useFakeTimers()
  let pauses = 0
  const pause = (maxMs: number): Promise<void> => {
    jest.advanceTimersByTime(maxMs || 1)
    return ++pauses < 100 ? Promise.resolve() : Promise.reject(new Error('it does not end'))
  }
  const noOwner = {
    findOwner: () => undefined,
    send: () => Promise.reject(new Error('nobody')),
    now: monotonic,
    backOff: pause,
  }
  const outcome = await forwardToOwner(noOwner, { wait: NaN }).catch((error: unknown) => error)
  jest.useRealTimers()
  expect(outcome).toMatchObject({
    code: 'share.late',
    message: expect.stringContaining('15000 ms'),
  })
  expect(warned).toHaveBeenCalledWith(expect.stringContaining('NaN'), expect.anything())
  warned.mockRestore()
})
