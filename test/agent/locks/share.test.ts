/** What a program in a group sees: parts that come and go, and questions that find their owner. */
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

/** Takes part, and answers with its name. */
function join(town: Town, hostId: string, options: Partial<ShareOptions> = {}): Share {
  town.add(hostId)
  const answer = (_part: number, key: string, asked: Uint8Array): Uint8Array =>
    bytesOf(`${hostId} has ${key}: ${textOf(asked)}`)
  return town.share(hostId, 'rooms', { parts: PARTS, answer, ...options })
}

/** All parts are owned, each by one, and everybody has some. */
function isWhole(...shares: readonly Share[]): boolean {
  const own = shares.flatMap((share) => share.own)
  const each = shares.every((share) => share.own.length > 0)
  return each && own.length === PARTS && new Set(own).size === PARTS
}

test('who joins takes over what is to be its own, and no part ever has two owners', async () => {
  const town = new Town()
  const [a, b, c] = [join(town, 'a'), join(town, 'b'), join(town, 'c')]
  await until(() => isWhole(a, b, c))
  expect([a, b, c].map((share) => share.own.length).sort()).toEqual([85, 85, 86])
  const d = join(town, 'd')
  await until(() => isWhole(a, b, c, d))
  expect([a, b, c, d].map((share) => share.own.length)).toEqual([64, 64, 64, 64])
  expect(town.clashes).toEqual([])
  expect(town.warnings).toEqual([])
  // Who waits for nothing asks for nothing.
  const asked = town.asked
  await new Promise((resolve) => setTimeout(resolve, 50))
  expect(town.asked).toBe(asked)
})

test('an upgrade of the ring hands parts over, one agent after the other hearing of it', async () => {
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
  // Each owner began after the one before, with a higher token.
  for (const tokens of town.tokens.values())
    expect(tokens).toEqual([...tokens].sort((one, other) => one - other))
})

test('parts of the dead go on elsewhere once their locks are free, with higher tokens', async () => {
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

test('who leaves ends its work first, and hands all over', async () => {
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

test('an agent that stops waits for a group that the program is leaving already', async () => {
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

test('whoever is asked, the owner answers', async () => {
  const town = new Town()
  const shares = [join(town, 'a'), join(town, 'b'), join(town, 'c')]
  // Nobody has started yet: questions wait.
  for (const key of KEYS) {
    const answers = await Promise.all(shares.map((share) => share.ask(key, bytesOf('hi'))))
    const owner = known(shares[0]?.owner(key), key).hostId
    expect(answers.map(textOf)).toEqual(shares.map(() => `${owner} has ${key}: hi`))
  }
})

test('a question that is under way ends before its part goes, and the next goes along', async () => {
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

/** a, and a key that b owns. */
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

test('a question to one that stands still goes on once it is held for down', async () => {
  const { town, a, key } = await askerAndOwner()
  town.silent.add('b')
  const repeated = a.ask(key, bytesOf('1'), { repeatable: true })
  const once = a.ask(key, bytesOf('2'))
  town.kill('b')
  town.expire()
  await expect(once).rejects.toMatchObject({ code: 'share.unsure' })
  expect(textOf(await repeated)).toBe(`a has ${key}: 1`)
})

test('nobody is asked who is known to be down, though others still take it for the owner', async () => {
  const { town, a, key } = await askerAndOwner()
  // No event follows that would give up a question to it.
  town.down.add('b')
  town.silent.add('b')
  await expect(a.ask(key, bytesOf('1'), { wait: 500 })).rejects.toMatchObject({
    code: 'share.late',
  })
})

test('a lost lock ends what it guarded, and the part begins anew', async () => {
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

/** One part whose program takes its time to answer, and a question to it that is under way. */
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

test('a part that is lost stops at once, and its late answer is no success', async () => {
  const { town, a, seen, answer, reply } = await answering()
  town.lose('rooms/0')
  expect(await reply).toMatchObject({ code: 'share.unsure' })
  // It does not begin again beside the answer that is still worked at.
  expect(seen).toEqual(['start', 'stop'])
  answer.resolve(bytesOf('late'))
  await until(() => a.own.length === 1)
  expect(seen).toEqual(['start', 'stop', 'start'])
})

test('an answer that comes after a standstill, before the loss is known, is no success', async () => {
  const { town, answer, reply } = await answering()
  town.left = ENDING / 2
  answer.resolve(bytesOf('late'))
  expect(await reply).toMatchObject({ code: 'share.unsure' })
})

test('a question ends in its time also where this program is the owner', async () => {
  const { a, answer } = await answering()
  const reply = a.ask('key', bytesOf('2'), { wait: 20 }).catch((error: unknown) => error)
  const first = await Promise.race([reply, sleep(2000, 'waits on', { ref: false })])
  answer.resolve(bytesOf('late'))
  expect(first).toMatchObject({ code: 'share.unsure' })
})

test('nothing is stopped that others may have by now', async () => {
  const { town, a, seen, answer } = await answering()
  town.left = 0
  town.lose('rooms/0')
  answer.resolve(bytesOf('late'))
  await until(() => town.warnings.length === 1)
  town.left = Infinity
  await until(() => a.own.length === 1)
  expect(seen).toEqual(['start', 'start'])
})

test('a part that cannot start is given back, said why, and tried again', async () => {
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

test('a group has one number of parts: who comes later with another is refused', async () => {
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
  // Two that began at the same time, before either heard of the other.
  town.deaf = true
  const d = join(town, 'd', { parts: 4 })
  town.deaf = false
  town.tellAll()
  await until(() => a.own.length === 2 && d.own.length === 0)
  await expect(d.ask('x', bytesOf('y'))).rejects.toMatchObject({ code: 'share.parts' })
})

test('a program hears that numbers of two bytes are no question and no answer, and goes on', async () => {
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

test('what may have been carried out is repeated only where the program says so', async () => {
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

test('the owner of a key is known as soon as the program takes part', async () => {
  const rooms = join(new Town(), 'a')
  expect(rooms.owner('lobby')?.hostId).toBe('a')
  await rooms.close()
})

test('an ask whose wait is no number ends after the usual time', async () => {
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
