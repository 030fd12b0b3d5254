/**
 * Generates a gossip-only member's host ID and random generator. Neither is a secret, so they do not
 * come from `node:crypto`, which a member without a key never has to load.
 */
import type { Address } from '../base/machine.ts'
import { Random } from '../base/random.ts'
import { hostIdFromWords, type HostId } from '../gossip/identity.ts'

/**
 * Half of the ID depends on the address and the time. It is therefore unique even if `Math.random`
 * repeats, as it does in a test that mocks it, or in processes restored from one snapshot.
 */
export function generateHostId(address: Address): { hostId: HostId; random: Random } {
  // oxlint-disable-next-line murmur/same-everywhere -- the only source of entropy
  const seeded = Random.from(Math.floor(Math.random() * Number.MAX_SAFE_INTEGER))
  const random = seeded.fork(`${address} ${Date.now()}`)
  const hostId = hostIdFromWords(random.bits(), random.bits(), seeded.bits(), seeded.bits())
  return { hostId, random }
}
