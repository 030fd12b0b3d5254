/** The marks by which the instances of a program notice each other and their rings without a common home. */
import { joinAddress } from '../../base/address.ts'
import type { Address } from '../../base/machine.ts'
import { splitValidAddress } from '../net/advertised-address.ts'
import { filterAsync } from '../system/filter-async.ts'
import { hasMark, setMarks } from './cluster-mark.ts'
import { MAX_LOCAL_AGENTS } from './registrations.ts'

/** Each is added to the names. An agent of 0.13.0 sets only the first. */
const RUNS = ''
const HAS_RING = ' has a ring'
const BOOTSTRAPS = ' bootstraps'
const hasRingId = (ringId: string | undefined): string => ` has the ring ${ringId}`

interface Addresses {
  readonly address: Address
  /** The address of the first agent on this machine. */
  readonly defaultAddress: Address
}

/** Its caller changes the marks one call at a time. */
export class InstanceMarks {
  private readonly names: readonly string[]
  private readonly addresses: Addresses
  /** What removes the marks of each suffix, in the order in which they were set. */
  private readonly removals = new Map<string, () => void>()

  constructor(names: readonly string[], addresses: Addresses) {
    this.names = names
    this.addresses = addresses
  }

  /** `HAS_RING` is set after the ring's ID and removed before it, so it never stands alone. */
  async set(ringId: string | undefined, isBootstrapping: boolean): Promise<void> {
    const ring = ringId === undefined ? [] : [hasRingId(ringId), HAS_RING]
    const wanted = [RUNS, ...(isBootstrapping ? [BOOTSTRAPS] : []), ...ring]
    for (const suffix of wanted) {
      const names = this.names.map((name) => name + suffix)
      if (!this.removals.has(suffix))
        this.removals.set(suffix, await setMarks(names, this.addresses.address))
    }
    this.remove(wanted)
  }

  remove(kept: readonly string[] = []): void {
    for (const suffix of [HAS_RING, ...this.removals.keys()]) {
      if (kept.includes(suffix)) continue
      this.removals.get(suffix)?.()
      this.removals.delete(suffix)
    }
  }

  /** Returns those addresses at which another instance runs, by default of all that it could have. */
  findOthers(candidates: readonly Address[] = this.listLocalAddresses()): Promise<Address[]> {
    const others = candidates.filter((each) => each !== this.addresses.address)
    return filterAsync(others, (other) => this.has(other, RUNS))
  }

  async compareRing(
    other: Address,
    ringId: string | undefined,
  ): Promise<'same' | 'other' | 'unknown' | 'none'> {
    if (!(await this.has(other, HAS_RING)))
      return (await this.has(other, BOOTSTRAPS)) ? 'unknown' : 'none'
    if (await this.has(other, hasRingId(ringId))) return 'same'
    // It may have removed both marks in between.
    return (await this.has(other, HAS_RING)) ? 'other' : 'none'
  }

  private async has(other: Address, suffix: string): Promise<boolean> {
    const found = await Promise.all(this.names.map((name) => hasMark(name + suffix, other)))
    return found.includes(true)
  }

  private listLocalAddresses(): Address[] {
    const [host, port] = splitValidAddress(this.addresses.defaultAddress)
    return Array.from({ length: MAX_LOCAL_AGENTS }, (_, i) => joinAddress(host, port + i))
  }
}
