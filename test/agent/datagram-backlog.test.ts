/** Tests the order and the delays in which a process that is short of CPU time handles datagrams. */
import { expect, test } from '@jest/globals'
import { DatagramBacklog } from '../../src/agent/datagram-backlog.js'
import type { Millis } from '../../src/base/machine.js'

/** An event loop in which each datagram takes `cost`. Its sender's address serves as its label. */
function createLoop(cost: Millis) {
  const turns = new Set<() => void>()
  const loop = {
    now: 0,
    cost,
    turns,
    handled: new Map<string, { at: Millis; bytes: Uint8Array }>(),
    receive(...labels: string[]): void {
      for (const label of labels) backlog.receive(label, new Uint8Array(1))
    },
    runTurn(): void {
      const [turn] = turns
      turns.clear()
      turn?.()
    },
    drain(): string[] {
      while (turns.size > 0) loop.runTurn()
      return [...loop.handled.keys()]
    },
  }
  const after = (_: Millis, turn: () => void) => {
    turns.add(turn)
    return () => void turns.delete(turn)
  }
  const backlog = new DatagramBacklog({ now: () => loop.now, after }, (from, bytes) => {
    if (from === 'faulty') throw new Error(from)
    loop.now += loop.cost
    loop.handled.set(from, { at: loop.now, bytes })
  })
  return { loop, backlog }
}

const createLabels = (count: number): string[] => Array.from({ length: count }, (_, i) => `${i}`)

test('a process that keeps up handles each datagram at once and in order', () => {
  const { loop } = createLoop(5)
  loop.receive(...createLabels(500))
  expect([...loop.handled.keys()]).toEqual(createLabels(500))
  expect(loop.turns.size).toBe(0)
})

test.each([10, 100, 1000])('a new datagram does not wait for a backlog of %i', (count) => {
  const { loop } = createLoop(100)
  loop.receive(...createLabels(count))
  const sentAt = loop.now
  loop.runTurn()
  loop.receive('ping')
  loop.runTurn()
  expect(loop.handled.get('ping')?.at).toBe(sentAt + 500)
})

test('once a backlog of datagrams is worked off, the next one is handled at once', () => {
  const { loop } = createLoop(100)
  loop.receive('a', 'b', 'c')
  expect(loop.drain()).toEqual(['a', 'c', 'b'])
  loop.receive('d')
  expect(loop.handled.has('d')).toBe(true)
})

test('a full backlog drops its oldest datagrams', () => {
  const { loop } = createLoop(100)
  loop.receive('slow', 'oldest', ...createLabels(1024))
  loop.cost = 1
  expect(loop.drain()).toEqual(['slow', ...createLabels(1024).toReversed()])
})

test('a datagram that has waited for over 20 s is dropped', () => {
  const { loop } = createLoop(100)
  loop.receive('slow', 'old')
  loop.now += 20_000
  loop.receive('new')
  expect(loop.drain()).toEqual(['slow', 'new'])
})

test('a waiting datagram keeps its content if the transport reuses the buffer', () => {
  const { loop, backlog } = createLoop(100)
  const buffer = Buffer.of(7)
  loop.receive('slow')
  backlog.receive('a', buffer)
  buffer.fill(0)
  loop.drain()
  expect(loop.handled.get('a')?.bytes[0]).toBe(7)
})

test('an oversized datagram is handled at once, and the backlog keeps its one turn', () => {
  const { loop, backlog } = createLoop(100)
  loop.receive('slow', 'waiting')
  backlog.receive('oversized', new Uint8Array(65_000))
  expect([...loop.handled.keys()]).toEqual(['slow', 'oversized'])
  expect(loop.turns.size).toBe(1)
  expect(loop.drain()).toEqual(['slow', 'oversized', 'waiting'])
})

test('a datagram whose handler throws does not block the backlog', () => {
  const { loop } = createLoop(100)
  loop.receive('slow', 'a', 'faulty')
  expect(() => loop.runTurn()).toThrow('faulty')
  expect(loop.drain()).toEqual(['slow', 'a'])
})
