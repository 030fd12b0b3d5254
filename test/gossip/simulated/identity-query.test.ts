/** Tests the query with which a starting agent asks its peers whether its node already runs. */
import { describe, expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { encodeIdentityQuery } from '../../../src/agent/net/identity-check.ts'
import { createIdentity } from '../../../src/gossip/identity.ts'
import { decodeGossipMessage } from '../../../src/gossip/wire/codec.ts'
import { formCluster, getObservedState, nth } from './cluster-helpers.ts'
import { encodeCraftedMessage } from './crafted-messages.ts'

const QUERY_SOURCE = '10.99.0.1:7946'

/** Up to version 0.7.0, the query was the leave of a generation that never ran. */
function encodeReleasedQuery({ hostId, name, address }: VirtualHost): Uint8Array {
  const location = { name, address, dc: '', rack: '' }
  const tokens = { tokenCount: 0, tokenDigest: 0 }
  const identity = createIdentity({ hostId, generation: 1, ...location, ...tokens })
  return encodeCraftedMessage({
    sender: identity.tag,
    rumors: [{ kind: 'introduction', identity, state: 'left', incarnation: 0, age: 2 ** 31 }],
  })
}

type Prepare = (world: World, subject: VirtualHost, peer: VirtualHost) => void

const SITUATIONS: readonly [string, Prepare, string[]][] = [
  ['runs', () => undefined, ['alive']],
  ['has crashed', (world, subject) => world.crash(subject), ['down']],
  ['has left', (world, subject) => world.sendCommand(subject, { kind: 'leave' }), ['left']],
  [
    'is awaited by a restarted peer',
    (world, subject, peer) => {
      world.crash(peer)
      world.crash(subject)
      world.start(peer)
    },
    [],
  ],
]

describe.each([
  ['this version', ({ hostId }: VirtualHost) => encodeIdentityQuery('world', hostId)],
  ['version 0.7.0', encodeReleasedQuery],
])('the identity query of %s', (_, encodeQuery) => {
  test.each(SITUATIONS)(
    'changes no table and emits no event if the node %s',
    (__, prepare, expectedStates) => {
      const { world, hosts } = formCluster(2, { seed: 1 })
      const peer = nth(hosts, 0)
      const subject = nth(hosts, 1)
      prepare(world, subject, peer)
      world.run(expectedStates.length === 0 ? 100 : 30_000)
      const repliedStates = new Set<string>()
      world.network.onSent = ({ to, bytes }) => {
        const reply = decodeGossipMessage(bytes, bytes.length)
        if (to !== QUERY_SOURCE || 'kind' in reply) return
        for (const rumor of reply.rumors)
          if (rumor.kind === 'introduction' && rumor.identity.hostId === subject.hostId)
            repliedStates.add(rumor.state)
      }
      const observe = () => [world.events.length, getObservedState(world, peer, subject)]
      const before = observe()
      world.inject(peer.address, QUERY_SOURCE, encodeQuery(subject))
      world.run(10)
      expect(observe()).toEqual(before)
      expect([...repliedStates]).toEqual(expectedStates)
    },
  )
})
