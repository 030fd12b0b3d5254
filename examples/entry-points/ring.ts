/** Three members route a key to the same owner, whatever the order in which they met. */
import { createMembership, type Membership } from 'murmuration-cluster/gossip'
import { hashRing } from 'murmuration-cluster/ring'

/** Returns a function from a key to the name of its owner. */
function createRouter(cluster: Membership): (key: string) => string | undefined {
  const buildRing = () => hashRing(cluster.members().map(({ name }) => name))
  let ring = buildRing()
  for (const event of ['join', 'leave', 'failure'] as const)
    cluster.on(event, () => (ring = buildRing()))
  return (key) => ring.ownerOfKey(key)?.id
}

await using a = await createMembership({ name: 'a', bind: '127.0.0.1:0' })
const seeds = [a.self.address]
await using b = await createMembership({ name: 'b', bind: '127.0.0.1:0', seeds })
await b.joined
await using c = await createMembership({ name: 'c', bind: '127.0.0.1:0', seeds })
await c.joined

for (const cluster of [a, b, c])
  console.log(`${cluster.self.name} routes user:17 to ${createRouter(cluster)('user:17')}`)
