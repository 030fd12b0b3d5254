/**
 * Diagnoses why agents cannot reach each other: a wrong advertised address, a firewall that passes
 * TCP but not UDP, or a loopback bind address with remote seeds.
 */
import {
  createFinding,
  describeFinding,
  type Finding,
  type FindingCode,
} from '../../cluster/reports/finding.js'
import { describeSilentSeed } from '../../cluster/reports/findings/ring-findings.js'
import { fixSilentSeed } from '../../cluster/reports/no-ring.js'
import { isLoopback, splitAddress } from '../../base/address.js'
import type { Address, Millis } from '../../base/machine.js'
import {
  refutationsOf,
  suspectedFinding,
  type Acquaintance,
  type Knock,
} from '../../cluster/reports/suspected.js'
import type { HostId, Identity } from '../../gossip/identity.js'
import type { Evidence, GossipView, SeedView } from '../../gossip/view.js'
import { entropy } from '../system/entropy.js'
import type { Log } from '../events/log.js'
import { knockAt } from '../net/knock.js'
import type { OwnFindings } from './own-findings.js'

/**
 * Which of two agents has a keyring. 'another cluster' means that the seed has none and belongs to
 * a different cluster.
 */
export type Keyed = 'this agent' | 'the seed' | 'another cluster'

interface Parts {
  readonly address: Address
  readonly findings: Pick<OwnFindings, 'tell' | 'over'>
  readonly say: Log['say']
  readonly view: () => GossipView
  /** Separate from `view`, which is too expensive to build each time a member comes up. */
  readonly seeds: () => readonly SeedView[]
  readonly identity: (hostId: HostId) => Identity | undefined
  readonly evidence: (hostId: HostId) => readonly Evidence[]
  /** Epoch milliseconds. */
  readonly now: () => number
  readonly pause: (millis: Millis) => Promise<void>
  /** Whether this agent's sockets can send to the address. IPv4 sockets cannot reach IPv6. */
  readonly sendsTo: (address: Address) => boolean
  /** Whether the seed rejects this agent's key or ring. Other components report that. */
  readonly isRefusedBy: (seed: Address) => Promise<boolean>
  /** Whether packets to the seed are routed back to this agent by a router or load balancer. */
  readonly leadsBack: (seed: Address) => Promise<boolean>
  /** Which of this agent and the seed has a keyring, if only one does. */
  readonly whoHasKeys: (seed: Address) => Promise<Keyed | undefined>
  /**
   * Whether this agent is a ring member. A member is never advised to change its keys for a joining
   * node.
   */
  readonly isMember: () => boolean
}

/** Minimum time between warnings about the same member. */
const HOUR: Millis = 3_600_000
/** How long the result of a connection attempt is cached. */
const LASTING: Millis = 300_000
/** A starting agent accepts TCP connections up to this long before it responds to UDP. */
const STARTING: Millis = 5000
/** Size limit of the per-member maps. A full map is cleared. */
const TOLD_MAX = 256

/** The result of a connection attempt, and its time in epoch milliseconds. */
interface Knocked {
  readonly time: number
  readonly answer: Knock
}

export class Reach implements Acquaintance {
  private readonly parts: Parts
  /** In epoch milliseconds. Bounded by `TOLD_MAX`. */
  private readonly told = new Map<HostId, number>()
  /** The last attempt per member. Bounded by `TOLD_MAX`. */
  private readonly knocks = new Map<HostId, Knocked>()
  /** Only one connection attempt runs at a time. */
  private isKnocking = false
  private saidLoopback = false
  /** Seeds that routed back to this agent when last checked. Bounded by the unresponsive seeds. */
  private readonly ownSeeds = new Set<Address>()
  /** The unresponsive seed that each active finding is about. Bounded: one per code. */
  private readonly mute = new Map<FindingCode, Address>()

  constructor(parts: Parts) {
    this.parts = parts
  }

  /** Reports resolved seeds on other hosts, which an agent bound to loopback cannot reach. */
  seeds(addresses: readonly Address[]): void {
    const { address, findings, say } = this.parts
    const elsewhere = addresses.find((seed) => this.isOutOfReach(seed))
    if (elsewhere === undefined) return findings.over('bind.loopback')
    const finding = createFinding('bind.loopback', { bind: address, seed: elsewhere })
    findings.tell(finding)
    if (!this.saidLoopback) say('warn', `${finding.impact} ${describeFinding(finding).text}`)
    this.saidLoopback = true
  }

  /**
   * Diagnoses a seed that does not respond to UDP. It may just be starting, or only UDP may be
   * blocked.
   */
  async silent(seed: Address): Promise<void> {
    const { address, isRefusedBy, leadsBack, pause, sendsTo, whoHasKeys } = this.parts
    // A seed that was starting may have responded meanwhile, as a member of another ring.
    this.met()
    // Already reported as `bind.loopback`. No firewall is involved.
    if (this.isOutOfReach(seed)) return
    if (!sendsTo(seed)) {
      this.blocked(seed, createFinding('udp.blocked', { seed, reason: 'ipv6-seed', bind: address }))
      return
    }
    if (await isRefusedBy(seed)) return
    await pause(STARTING)
    const isOpen = this.isTried(seed) && (await knockAt(seed)) === 'open'
    if (isOpen && (await leadsBack(seed))) {
      this.own(seed)
      return
    }
    this.ownSeeds.delete(seed)
    if (!isOpen) return
    const keyed = await whoHasKeys(seed)
    // Check again, because on a busy host the first handshake may have timed out.
    if ((await isRefusedBy(seed)) || !this.isTried(seed)) return
    if (keyed === 'another cluster')
      this.blocked(seed, createFinding('seed.foreign', { seed, canSwitch: false }))
    else if (keyed !== undefined) this.apart(seed, keyed)
    else this.blocked(seed, createFinding('udp.blocked', { seed, reason: 'no-udp-reply' }))
  }

  /** The seed stays in use, because a load balancer may pick another agent next time. */
  private own(seed: Address): void {
    const silent = { address: seed, leadsTo: 'self' } as const
    const warning = `Seed ${seed} ${describeSilentSeed(silent)}. ${String(fixSilentSeed(silent))}`
    if (!this.ownSeeds.has(seed)) this.parts.say('warn', warning)
    this.ownSeeds.add(seed)
    if (this.mute.get('udp.blocked') !== seed) return
    this.mute.delete('udp.blocked')
    this.parts.findings.over('udp.blocked')
  }

  /**
   * A joining node should adopt the cluster's configuration. Between two members, this agent cannot
   * tell which one is misconfigured.
   */
  private apart(seed: Address, keyed: Exclude<Keyed, 'another cluster'>): void {
    const isMember = this.parts.isMember()
    // A member without a keyring has no other way to learn that its peers use one.
    if (isMember && keyed === 'the seed') {
      const peers = [{ address: seed, problem: 'only-encrypted' as const }]
      return this.blocked(seed, createFinding('key.unknown', { peers }))
    }
    const reason = keyed === 'this agent' ? 'keyring-only-here' : 'keyring-only-there'
    this.blocked(seed, createFinding('udp.blocked', { seed, reason, isMember }))
  }

  private blocked(seed: Address, finding: Finding): void {
    this.mute.set(finding.code, seed)
    this.parts.findings.tell(finding)
    this.parts.say('warn', describeFinding(finding).text)
  }

  /**
   * Clears the findings about seeds that now respond. Call it when a seed responds or a member
   * comes up.
   */
  met(): void {
    for (const seed of this.ownSeeds) if (!this.isTried(seed)) this.ownSeeds.delete(seed)
    for (const [code, seed] of this.mute) {
      if (this.isTried(seed)) continue
      this.mute.delete(code)
      this.parts.findings.over(code)
    }
  }

  /**
   * Called when a member, or this agent, refutes a suspicion. If that happens repeatedly, tries a
   * TCP connection to the member's advertised address, after a random delay so that agents do not
   * all connect at once.
   */
  async refuted(hostId: HostId): Promise<void> {
    const { address, identity, view, evidence, say, now, pause } = this.parts
    if (this.isKnocking || this.knockOf(hostId) !== undefined) return
    // Checked before building the expensive view, because most members are suspected only once.
    if (refutationsOf(evidence(hostId), now()) === 0) return
    this.isKnocking = true
    // The delay also lets a member that had a process pause report it, which would explain the
    // suspicion.
    await pause(entropy().between(STARTING, 2 * STARTING))
    const place = identity(hostId)?.address ?? address
    const answer = place === address ? 'open' : await answerOf(place)
    this.isKnocking = false
    if (this.knocks.size >= TOLD_MAX) this.knocks.clear()
    this.knocks.set(hostId, { time: now(), answer })
    const member = view().members.find((each) => each.hostId === hostId)
    const finding = member && suspectedFinding(member, this, now())
    if (finding === undefined || now() - (this.told.get(hostId) ?? -Infinity) < HOUR) return
    if (this.told.size >= TOLD_MAX) this.told.clear()
    this.told.set(hostId, now())
    say('warn', describeFinding(finding).text)
  }

  /**
   * The gossip view, with self-routed seeds marked. Gossip itself sees them only as unresponsive.
   */
  view(): GossipView {
    const view = this.parts.view()
    const seeds = view.seeds.map((seed): SeedView =>
      this.ownSeeds.has(seed.address) ? { ...seed, leadsTo: 'self' } : seed,
    )
    return { ...view, seeds }
  }

  evidence(hostId: HostId): readonly Evidence[] {
    return this.parts.evidence(hostId)
  }

  /** The result of the last connection attempt to the member's advertised address, if recent. */
  knock(hostId: HostId): Knock | undefined {
    return this.knockOf(hostId)?.answer
  }

  private knockOf(hostId: HostId): Knocked | undefined {
    const last = this.knocks.get(hostId)
    return last !== undefined && this.parts.now() - last.time < LASTING ? last : undefined
  }

  private isOutOfReach(seed: Address): boolean {
    return isLoopback(hostOf(this.parts.address)) && !isLoopback(hostOf(seed))
  }

  /** Whether the last ping to the seed got no response. */
  private isTried(seed: Address): boolean {
    const known = this.parts.seeds().find(({ address }) => address === seed)
    return known?.state === 'trying' && known.tries !== 0
  }
}

function hostOf(address: Address): string {
  return splitAddress(address)?.host ?? ''
}

/** Retries once on failure, which a pause of this process may have caused. */
async function answerOf(address: Address): Promise<Knock> {
  const first = await knockAt(address)
  return first === 'open' ? first : knockAt(address)
}
