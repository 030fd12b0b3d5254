/** Whether a node without a ring or seeds expects a peer after a restart, and so denies nothing. */
import { expect, test } from '@jest/globals'
import { World } from '../../../simulations/engine/world.ts'
import { Node } from '../../../src/node/node.ts'

test.each([
  { peer: 'member', hasLeft: false, knows: false },
  { peer: 'member', hasLeft: true, knows: true },
  { peer: 'host', hasLeft: false, knows: true },
])(
  'after a $peer was its only peer (left: $hasLeft), it knows its cluster: $knows',
  ({ peer, hasLeft, knows }) => {
    const world = new World({
      seed: 1,
      make: (node, now) => {
        const isHost = node.name === 'host'
        return new Node({ ...node, expect: 0, standby: isHost, ephemeral: isHost }, now)
      },
    })
    const subject = world.add('subject')
    const other = world.add(peer)
    world.start(subject, [])
    world.start(other, [subject.address])
    world.run(15_000)
    if (hasLeft) world.sendCommand(other, { kind: 'leave' })
    world.run(15_000)
    world.crash(subject)
    world.crash(other)
    const node = world.start(subject, [])
    world.run(1000)
    expect([node.record, node.knowsCluster]).toEqual([undefined, knows])
  },
)
