/** Tests that writes to a value register make progress despite packet loss and slow links. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import type { Effect, Millis } from '../../src/base/machine.ts'
import { Random } from '../../src/base/random.ts'
import { FragmentTransport, decodeFragment } from '../../src/locks/fragments.ts'
import { VALUE_REGISTER_PREFIX } from '../../src/locks/lock.ts'
import type { LockEvent } from '../../src/locks/lock-event.ts'
import { LockOutbox } from '../../src/locks/lock-outbox.ts'
import type { Link } from '../../simulations/engine/links.ts'
import { LockCluster } from './lock-cluster.ts'

const NAME = `${VALUE_REGISTER_PREFIX}shop`

interface ContentionResult {
  readonly successfulWrites: number
  /** The longest time between two successful writes. */
  readonly longestGap: Millis
  /** The number of writes that failed because too few voters responded. */
  readonly unanswered: number
}

/**
 * Five agents keep writing 5 kB to one value register. Each pauses for 100 ms after every response.
 */
function runContendingWriters(link: Partial<Link>, durationMs: Millis): ContentionResult {
  const { world } = new LockCluster(5, 5, { link })
  const writerByQuery = new Map<number, string>()
  let queries = 0
  let successfulWrites = 0
  let unanswered = 0
  let longestGap = 0
  let lastSuccessAt = world.now
  const write = (by: string, after: number): void => {
    const query = ++queries
    writerByQuery.set(query, by)
    const text = `${'x'.repeat(5000)}${query}`
    world.sendCommand(world.host(by), { kind: 'lock.write', query, name: NAME, after, text })
  }
  world.onEvent = ({ event }) => {
    if (event.kind !== 'lock.text' && event.kind !== 'lock.unanswered') return
    const by = assertDefined(writerByQuery.get(event.query), 'a pending write')
    writerByQuery.delete(event.query)
    if (event.kind === 'lock.unanswered') unanswered++
    else if (event.made) {
      successfulWrites++
      longestGap = Math.max(longestGap, world.now - lastSuccessAt)
      lastSuccessAt = world.now
    }
    const token = event.kind === 'lock.text' ? event.token : 0
    world.after(100, () => write(by, token))
  }
  for (const { name } of world.hosts) write(name, 0)
  world.run(durationMs)
  return {
    successfulWrites,
    unanswered,
    longestGap: Math.max(longestGap, world.now - lastSuccessAt),
  }
}

test('writes of 5 kB to a value register keep succeeding at 37% packet loss', () => {
  const { successfulWrites, unanswered, longestGap } = runContendingWriters({ loss: 0.37 }, 10_000)
  expect(successfulWrites).toBeGreaterThan(40)
  expect(longestGap).toBeLessThan(1000)
  expect(unanswered).toBe(0)
})

test('contending writers make progress over links with 60 to 140 ms of delay', () => {
  const link = { delay: { kind: 'uniform', from: 60, to: 140 } } as const
  const { successfulWrites, unanswered } = runContendingWriters(link, 20_000)
  expect(successfulWrites).toBeGreaterThan(15)
  expect(unanswered).toBe(0)
})

test('lost, duplicated and reordered fragments are reassembled into one message, leaving no state behind', () => {
  const random = Random.from(7)
  const outboxes = { a: new LockOutbox(), b: new LockOutbox() }
  const a = new FragmentTransport(outboxes.a, 512, random)
  const b = new FragmentTransport(outboxes.b, 512, random)
  const message = Uint8Array.from({ length: 100_000 }, () => random.int(256))
  const received: Uint8Array[] = []
  let now = 0
  a.send('b', message, now)
  for (; now < 2000; now++) {
    a.tick(now)
    for (const [from, outbox, to] of [
      ['a', outboxes.a, b],
      ['b', outboxes.b, a],
    ] as const) {
      const sent = outbox.drain().effects.flatMap((effect) => getSentBytes(effect))
      random.shuffle(sent)
      for (const bytes of [...sent, ...sent.slice(0, 3)]) {
        if (random.int(100) < 40) continue
        const reassembled = to.handleDatagram(
          from,
          assertDefined(decodeFragment(bytes), 'a fragment'),
          now,
        )
        if (reassembled !== undefined) received.push(reassembled)
      }
    }
  }
  expect(received).toEqual([message])
  expect([a.wakeAt, outboxes.a.isEmpty, outboxes.b.isEmpty]).toEqual([Infinity, true, true])
})

function getSentBytes(effect: Effect<LockEvent>): Uint8Array[] {
  return effect.kind === 'send' ? [effect.bytes] : []
}

test('if two partial messages exceed the reassembly limit, one is dropped and the other completes', () => {
  const fragments = new FragmentTransport(new LockOutbox(), 1400, Random.from(1))
  const bytes = new Uint8Array(1200)
  const fragmentCount = 4000
  const receive = (message: number, index: number): Uint8Array | undefined =>
    fragments.handleDatagram(
      'peer',
      { messageId: message, packetNumber: index + 1, index, fragmentCount, bytes },
      0,
    )
  for (let index = 0; index < fragmentCount - 1; index++)
    for (const message of [1, 2]) receive(message, index)
  const reassembled = [1, 2].flatMap((message) => receive(message, fragmentCount - 1) ?? [])
  expect(reassembled.map(({ length }) => length)).toEqual([fragmentCount * bytes.length])
})

test('retransmission adapts to a slow lossless link, so short messages are sent only once', () => {
  const [near, far] = [1, 75].map((delay) => {
    const cluster = new LockCluster(4, 3, {
      link: { delay: { kind: 'uniform', from: delay, to: delay } },
    })
    const { world } = cluster
    let sent = 0
    world.network.onSent = () => {
      sent++
    }
    for (const query of [1, 2]) {
      sent = 0
      world.sendCommand(cluster.host('n4'), {
        kind: 'lock.read',
        query,
        name: NAME,
        seen: 0,
        waits: false,
      })
      world.run(1000)
    }
    return sent
  })
  expect(far).toBe(near)
})
