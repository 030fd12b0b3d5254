/** Tests shard groups from the application's point of view: shard handover and request routing. */
import { expect, jest, test } from '@jest/globals'
import { setTimeout as sleep } from 'node:timers/promises'
import { known } from '../../../src/base/assert.js'
import { RpcError } from '../../../src/base/rpc.js'
import { FEATURE_LEVELS } from '../../../src/cluster/record/features.js'
import { ENDING } from '../../../src/cluster/locks/times.js'
import { deferred } from '../../../src/agent/system/deferred.js'
import { forward } from '../../../src/agent/locks/shared-group.js'
import type { ShareReply } from '../../../src/agent/locks/share-bytes.js'
import type { Share, ShareOptions } from '../../../src/agent/locks/shared-group.js'
import { until } from '../../until.js'
import { Town } from './share-town.js'

const PARTS = 256
const KEYS = Array.from({ length: 50 }, (_, i) => `room ${i}`)
const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes)
const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text)

/** Adds an agent to the group. Its replies contain its name. */
function join(town: Town, hostId: string, options: Partial<ShareOptions> = {}): Share {
  town.add(hostId)
  const answer = (_part: number, key: string, asked: Uint8Array): Uint8Array =>
    bytesOf(`${hostId} has ${key}: ${textOf(asked)}`)
  return town.share(hostId, 'rooms', { parts: PARTS, answer, ...options })
}

/** Returns whether every shard has exactly one owner and every member owns some. */
function isWhole(...shares: readonly Share[]): boolean {
  const own = shares.flatMap((share) => share.own)
  const each = shares.every((share) => share.own.length > 0)
  return each && own.length === PARTS && new Set(own).size === PARTS
}

test('a new member takes over an equal share, and no shard ever has two owners', async () => {
  const town = new Town()
  const [a, b, c] = [join(town, 'a'), join(town, 'b'), join(town, 'c')]
  await until(() => isWhole(a, b, c))
  expect([a, b, c].map((share) => share.own.length).sort()).toEqual([85, 85, 86])
  const d = join(town, 'd')
  await until(() => isWhole(a, b, c, d))
  expect([a, b, c, d].map((share) => share.own.length)).toEqual([64, 64, 64, 64])
  expect(town.clashes).toEqual([])
  expect(town.warnings).toEqual([])
  // A stable group makes no further lock requests.
  const asked = town.asked
  await new Promise((resolve) => setTimeout(resolve, 50))
  expect(town.asked).toBe(asked)
})

test('a feature level upgrade rebalances shards safely although agents learn of it at different times', async () => {
  const town = new Town()
  town.features = FEATURE_LEVELS.evenShards - 1
  const all = [join(town, 'a'), join(town, 'b'), join(town, 'c')]
  await until(() => isWhole(...all))
  const before = all.map(({ own }) => own.length)
  expect(Math.max(...before)).toBeGreaterThan(86)
  town.features = FEATURE_LEVELS.evenShards
  for (const hostId of ['a', 'b', 'c']) {
    town.tell('ring.changed', {}, hostId)
    await new Promise((resolve) => setTimeout(resolve, 5))
  }
  await until(() => isWhole(...all) && all.every(({ own }) => own.length <= 86))
  expect(town.clashes).toEqual([])
  // The fencing token increases with each new owner.
  for (const tokens of town.tokens.values())
    expect(tokens).toEqual([...tokens].sort((one, other) => one - other))
})

test('the shards of a dead member move with higher tokens once its locks expire', async () => {
  const town = new Town()
  const [a, b] = [join(town, 'a'), join(town, 'b')]
  await until(() => isWhole(a, b))
  const [orphan = -1] = b.own
  town.kill('b')
  expect(a.own).not.toContain(orphan)
  await until(() => a.owner(KEYS[0] ?? '')?.hostId === 'a')
  town.expire()
  await until(() => isWhole(a))
  const [first = 0, second = 0] = town.tokens.get(`rooms/${orphan}`) ?? []
  expect(second).toBeGreaterThan(first)
  expect(town.clashes).toEqual([])
})

test('close stops all shards and hands them over', async () => {
  const town = new Town()
  const ended: number[] = []
  const a = join(town, 'a')
  const b = join(town, 'b', { stop: (part) => void ended.push(part) })
  await until(() => isWhole(a, b))
  const { length } = b.own
  await b.close()
  expect([b.own, ended.length]).toEqual([[], length])
  await until(() => isWhole(a))
  expect(town.clashes).toEqual([])
  await expect(b.ask('x', bytesOf('y'))).rejects.toMatchObject({ code: 'share.closed' })
})

test('agent shutdown waits for a group that is already closing', async () => {
  const town = new Town()
  const [begun, saved] = [deferred<undefined>(), deferred<undefined>()]
  const seen: string[] = []
  const shares = town.add('a')
  const stop = async (): Promise<void> => {
    begun.resolve(undefined)
    await saved.promise
    seen.push('saved')
  }
  const a = town.share('a', 'rooms', { parts: 1, stop })
  await until(() => a.own.length === 1)
  const left = a.close()
  await begun.promise
  const closed = shares.close().then(() => seen.push('closed'))
  await new Promise((resolve) => setTimeout(resolve, 20))
  saved.resolve(undefined)
  await Promise.all([left, closed])
  expect(seen).toEqual(['saved', 'closed'])
})

test('a request from any member is handled by the owner of the key', async () => {
  const town = new Town()
  const shares = [join(town, 'a'), join(town, 'b'), join(town, 'c')]
  // No shard has started yet, so the first requests have to wait.
  for (const key of KEYS) {
    const answers = await Promise.all(shares.map((share) => share.ask(key, bytesOf('hi'))))
    const owner = known(shares[0]?.owner(key), key).hostId
    expect(answers.map(textOf)).toEqual(shares.map(() => `${owner} has ${key}: hi`))
  }
})

test('a request in flight completes before the handover, and later requests go to the new owner', async () => {
  const town = new Town()
  const slow = deferred<Uint8Array>()
  const seen: string[] = []
  const a = join(town, 'a', {
    answer: () => slow.promise,
    stop: (part) => void seen.push(`a stops ${part}`),
  })
  await until(() => a.own.length === PARTS)
  const b = join(town, 'b', { start: (part) => void seen.push(`b starts ${part}`) })
  await until(() => isWhole(a, b))
  const key = known(
    KEYS.find((each) => a.owner(each)?.hostId === 'a'),
    'a key',
  )
  const part = a.partOf(key)
  const first = b.ask(key, bytesOf('1'))
  await new Promise((resolve) => setImmediate(resolve))
  const closing = a.close()
  const second = b.ask(key, bytesOf('2'))
  await until(() => b.owner(key)?.hostId === 'b')
  expect(seen).not.toContain(`a stops ${part}`)
  slow.resolve(bytesOf('late'))
  expect(textOf(await first)).toBe('late')
  expect(textOf(await second)).toBe(`b has ${key}: 2`)
  await closing
  expect(seen.indexOf(`a stops ${part}`)).toBeLessThan(seen.indexOf(`b starts ${part}`))
  expect(town.clashes).toEqual([])
})

/** Creates members a and b, and returns a with a key that b owns. */
async function askerAndOwner() {
  const town = new Town()
  const [a, b] = [join(town, 'a'), join(town, 'b')]
  await until(() => isWhole(a, b))
  const key = known(
    KEYS.find((each) => a.owner(each)?.hostId === 'b'),
    'a key',
  )
  return { town, a, key }
}

test('a request to a hung owner is retried when it is marked down, but only if repeatable', async () => {
  const { town, a, key } = await askerAndOwner()
  town.silent.add('b')
  const repeated = a.ask(key, bytesOf('1'), { repeatable: true })
  const once = a.ask(key, bytesOf('2'))
  town.kill('b')
  town.expire()
  await expect(once).rejects.toMatchObject({ code: 'share.unsure' })
  expect(textOf(await repeated)).toBe(`a has ${key}: 1`)
})

test('no request is sent to an owner that is known to be down', async () => {
  const { town, a, key } = await askerAndOwner()
  // No member.down event follows that could abort a request to b.
  town.down.add('b')
  town.silent.add('b')
  await expect(a.ask(key, bytesOf('1'), { wait: 500 })).rejects.toMatchObject({
    code: 'share.late',
  })
})

test("a lost lock aborts the shard's signal, and the shard restarts", async () => {
  const town = new Town()
  const signals: AbortSignal[] = []
  const a = join(town, 'a', { parts: 1, start: (_part, { signal }) => void signals.push(signal) })
  await until(() => a.own.length === 1)
  town.lose('rooms/0')
  expect(signals[0]?.aborted).toBe(true)
  await until(() => signals.length === 2 && a.own.length === 1)
  expect(signals[1]?.aborted).toBe(false)
  expect(town.tokens.get('rooms/0')).toEqual([1, 2])
})

/** Creates a group with one shard and a request whose handler waits for `answer`. */
async function answering(options: Partial<ShareOptions> = {}) {
  const town = new Town()
  const [asked, answer] = [deferred<undefined>(), deferred<Uint8Array>()]
  const seen: string[] = []
  const a = join(town, 'a', {
    parts: 1,
    start: () => void seen.push('start'),
    stop: () => void seen.push('stop'),
    answer: () => {
      asked.resolve(undefined)
      return answer.promise
    },
    ...options,
  })
  await until(() => a.own.length === 1)
  const reply = a.ask('key', bytesOf('1')).then(textOf, (error: unknown) => error)
  await asked.promise
  return { town, a, seen, answer, reply }
}

test('a lost shard stops immediately, and its request in flight fails with share.unsure', async () => {
  const { town, a, seen, answer, reply } = await answering()
  town.lose('rooms/0')
  expect(await reply).toMatchObject({ code: 'share.unsure' })
  // The shard does not restart while the old handler is still running.
  expect(seen).toEqual(['start', 'stop'])
  answer.resolve(bytesOf('late'))
  await until(() => a.own.length === 1)
  expect(seen).toEqual(['start', 'stop', 'start'])
})

test('a reply produced when the lease has nearly expired fails with share.unsure', async () => {
  const { town, answer, reply } = await answering()
  town.left = ENDING / 2
  answer.resolve(bytesOf('late'))
  expect(await reply).toMatchObject({ code: 'share.unsure' })
})

test('the request timeout also applies if the owner is local', async () => {
  const { a, answer } = await answering()
  const reply = a.ask('key', bytesOf('2'), { wait: 20 }).catch((error: unknown) => error)
  const first = await Promise.race([reply, sleep(2000, 'waits on', { ref: false })])
  answer.resolve(bytesOf('late'))
  expect(first).toMatchObject({ code: 'share.unsure' })
})

test('stop is not called once the lease has expired', async () => {
  const { town, a, seen, answer } = await answering()
  town.left = 0
  town.lose('rooms/0')
  answer.resolve(bytesOf('late'))
  await until(() => town.warnings.length === 1)
  town.left = Infinity
  await until(() => a.own.length === 1)
  expect(seen).toEqual(['start', 'start'])
})

test('a shard whose start throws is released with a warning and retried', async () => {
  const town = new Town()
  let tries = 0
  const a = join(town, 'a', {
    parts: 1,
    start: () => {
      if (++tries === 1) throw new Error('no room')
    },
  })
  await until(() => a.own.length === 1)
  expect(tries).toBe(2)
  expect(town.warnings).toEqual([expect.stringMatching(/rooms.*`start`.* 0 .*no room$/)])
})

test('joining with a different shard count, twice, or with invalid options is rejected', async () => {
  const town = new Town()
  const a = join(town, 'a', { parts: 2 })
  expect(() => join(town, 'b', { parts: 4 })).toThrow(
    expect.objectContaining({ code: 'share.parts', message: expect.stringMatching(/ 2 .* 4 /) }),
  )
  expect(() => join(town, 'c', { parts: 3 })).toThrow(/power of two up to 4096/)
  expect(() => town.share('a', 'rooms', { parts: 2 })).toThrow(
    expect.objectContaining({ code: 'share.twice' }),
  )
  expect(() => town.share('a', 'ro\noms', { parts: 2 })).toThrow(
    expect.objectContaining({ code: 'share.name' }),
  )
  // Simulates two members that join concurrently, before either has seen the other.
  town.deaf = true
  const d = join(town, 'd', { parts: 4 })
  town.deaf = false
  town.tellAll()
  await until(() => a.own.length === 2 && d.own.length === 0)
  await expect(d.ask('x', bytesOf('y'))).rejects.toMatchObject({ code: 'share.parts' })
})

test('a request or response that is not a Uint8Array only causes a warning', async () => {
  const wrong = new Uint16Array([300]) as unknown as Uint8Array
  const a = join(new Town(), 'a', { answer: () => wrong })
  const warnings = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  expect(await a.ask('lobby', wrong)).toBe(wrong)
  const said = warnings.mock.calls.map(([text]) => text)
  warnings.mockRestore()
  expect(said).toEqual([
    expect.stringMatching(/request.*Uint8Array.*an object/),
    expect.stringMatching(/response.*Uint8Array.*an object/),
  ])
})

test('a request that may have been executed is retried only if it is repeatable', async () => {
  const pause = (most: number) => sleep(most)
  const replies = (...all: readonly (ShareReply | RpcError)[]) => {
    const left = [...all]
    return {
      pause,
      owner: () => 'a',
      send: () => {
        const next = known(left.shift(), 'a reply')
        return next instanceof Error ? Promise.reject(next) : Promise.resolve(next)
      },
    }
  }
  const answered = { kind: 'answered', bytes: bytesOf('yes') } as const
  const broken = new RpcError('broken', 'the connection broke')
  const unreachable = new RpcError('unreachable', 'nobody listens there')
  await expect(forward(replies(broken), {})).rejects.toMatchObject({
    code: 'share.unsure',
    waiting: true,
  })
  expect(textOf(await forward(replies(broken, answered), { repeatable: true }))).toBe('yes')
  expect(textOf(await forward(replies(unreachable, answered), {}))).toBe('yes')
  const failed = forward(replies({ kind: 'failed', why: 'no such room' }), {})
  await expect(failed).rejects.toThrow('no such room')
  const nowhere = { owner: () => undefined, send: () => Promise.reject(unreachable), pause }
  await expect(forward(nowhere, { wait: 30 })).rejects.toMatchObject({ code: 'share.late' })
})

test('the owner of a key is known immediately after joining', async () => {
  const rooms = join(new Town(), 'a')
  expect(rooms.owner('lobby')?.hostId).toBe('a')
  await rooms.close()
})

test('a wait of NaN falls back to the default timeout with a warning', async () => {
  const warned = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  jest.useFakeTimers()
  let pauses = 0
  const pause = (most: number): Promise<void> => {
    jest.advanceTimersByTime(most || 1)
    return ++pauses < 100 ? Promise.resolve() : Promise.reject(new Error('it does not end'))
  }
  const nowhere = { owner: () => undefined, send: () => Promise.reject(new Error('nobody')), pause }
  const ended = await forward(nowhere, { wait: NaN }).catch((error: unknown) => error)
  jest.useRealTimers()
  expect(ended).toMatchObject({ code: 'share.late', message: expect.stringContaining('15000 ms') })
  expect(warned).toHaveBeenCalledWith(expect.stringContaining('NaN'), expect.anything())
  warned.mockRestore()
})
