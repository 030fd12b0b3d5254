/** Tests from whom, and how often, a new node requests the whole ring record. */
import { expect, test } from '@jest/globals'
import { createWorldWithRing } from '../../../simulations/engine/preloaded-ring.ts'
import type { Address } from '../../../src/base/machine.ts'
import { decodeRingMessage, isRingMessage } from '../../../src/cluster/changes/wire/message.ts'

const MEMBERS = 3

/** Starts a node that knows one member, and lists the members that it asks for the record. */
function startJoiner(seedIndex: number, onRequest = (): void => undefined) {
  const world = createWorldWithRing({ nodes: MEMBERS })
  world.run(1000)
  const joiner = world.add('joiner')
  const asked: Address[] = []
  world.network.onSent = ({ from, to, bytes }) => {
    const body = from === joiner ? decodeRingMessage(bytes)?.body : undefined
    if (body?.kind !== 'fetchRecords' || body.epoch !== 0) return
    asked.push(to)
    onRequest()
  }
  const node = world.start(joiner, world.seedsOf(joiner).slice(seedIndex, seedIndex + 1))
  return { world, joiner, node, asked }
}

test('a new node does not request the ring record again while it is writing it', () => {
  const { world, joiner, node, asked } = startJoiner(0, () => {
    joiner.diskMode = 'fails'
  })
  world.run(5000)
  expect([asked.length, node.record]).toEqual([1, undefined])
  joiner.diskMode = 'works'
  expect(world.until(() => node.record !== undefined, 30_000, 100)).toBeDefined()
})

test.each([0, 1, 2])(
  'a new node asks every member for the ring record before it asks one again (seed node %i)',
  (seedIndex) => {
    const { world, node, asked } = startJoiner(seedIndex)
    const receive = node.receive.bind(node)
    node.receive = (from, bytes, via, now) =>
      isRingMessage(bytes) ? [] : receive(from, bytes, via, now)
    world.run(5000)
    expect(new Set(asked.slice(0, MEMBERS)).size).toBe(MEMBERS)
  },
)
