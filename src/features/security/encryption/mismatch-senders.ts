/** Whose address a message with another key came from. Nothing else in it can be trusted. */
import { BoundedMap } from '../../../base/collections/bounded-map.ts'
import type { Address, Millis } from '../../../base/machine.ts'
import { getLastKnownAddress, lookUpInView } from '../../../cluster/record/member-address.ts'
import { findSoleInitialMember, type RingRecord } from '../../../cluster/record/record.ts'
import { isReliedOn } from '../../../gossip/role.ts'
import type { GossipView } from '../../../gossip/view.ts'
import type { KeyMismatch } from '../../../reports/findings/security-findings.ts'

/** As many as one report of rejections names. */
const MAX_REMEMBERED_HOSTS = 32
/** Several reports long, so that an address stays a host's for as long as it keeps sending. */
const HOST_MEMORY_MS: Millis = 300_000

export class MismatchSenders {
  /** When an application host last sent from each address. Gossip soon forgets such a host. */
  private readonly hosts = new BoundedMap<Address, Millis>(MAX_REMEMBERED_HOSTS)

  /** @returns undefined for a stranger, whose traffic produces no finding */
  identify(
    address: Address,
    { members, seeds }: Pick<GossipView, 'members' | 'seeds'>,
    record: RingRecord | undefined,
    now: Millis,
  ): KeyMismatch['sender'] {
    const known = members.filter((member) => member.address === address)
    // After a restart with an outdated key, gossip has no members, so check the ring record too.
    const lookUp = lookUpInView(members)
    const isInRing = record?.members.some((each) => getLastKnownAddress(each, lookUp) === address)
    if (isInRing === true || known.some(isReliedOn)) return 'member'
    if (known.length > 0 || now - (this.hosts.get(address) ?? -Infinity) < HOST_MEMORY_MS) {
      this.hosts.set(address, now)
      return 'application-host'
    }
    if (seeds.some((seed) => seed.address === address)) return 'member'
    // For a node that bootstrapped alone, any sender may be from the ring that this host really
    // belongs to.
    return record && findSoleInitialMember(record) && 'unknown'
  }
}
