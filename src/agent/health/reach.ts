/**
 * Names what keeps agents from reaching each other, as soon as it shows: an address that leads
 * nowhere, a port that lets TCP through and not UDP, an agent on loopback whose seeds are not.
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

/** Which of two agents has keys; 'another cluster': that of the seed, which has none either. */
export type Keyed = 'this agent' | 'the seed' | 'another cluster'

interface Parts {
  readonly address: Address
  readonly findings: Pick<OwnFindings, 'tell' | 'over'>
  readonly say: Log['say']
  readonly view: () => GossipView
  /** Asked at every member that comes up, when a view of all members would cost too much. */
  readonly seeds: () => readonly SeedView[]
  readonly identity: (hostId: HostId) => Identity | undefined
  readonly evidence: (hostId: HostId) => readonly Evidence[]
  /** Epoch milliseconds. */
  readonly now: () => number
  readonly pause: (millis: Millis) => Promise<void>
  /** Whether the sockets of this agent can send to an address: those of IPv4 never reach IPv6. */
  readonly sendsTo: (address: Address) => boolean
  /** Whether a seed refuses the key or the ring of this agent, which is told elsewhere. */
  readonly isRefusedBy: (seed: Address) => Promise<boolean>
  /** Whether what this agent sends to a seed arrives here again, by a router or a balancer. */
  readonly leadsBack: (seed: Address) => Promise<boolean>
  /** Which of this agent and a silent seed has keys, where only one has. */
  readonly whoHasKeys: (seed: Address) => Promise<Keyed | undefined>
  /** Whether this agent belongs to a ring: a member never changes its keys for a newcomer. */
  readonly isMember: () => boolean
}

/** A member's trouble is said once in this time. */
const HOUR: Millis = 3_600_000
/** How long the result of a tried connection counts; after that a member is tried anew. */
const LASTING: Millis = 300_000
/** An agent that starts takes TCP connections before it answers UDP: so long it may be silent. */
const STARTING: Millis = 5000
/** Members that `told` and `knocks` remember; each forgets all of them when it is full. */
const TOLD_MAX = 256

/** A connection that was tried, and when, in epoch milliseconds. */
interface Knocked {
  readonly time: number
  readonly answer: Knock
}

export class Reach implements Acquaintance {
  private readonly parts: Parts
  /** When each member's trouble was last said, in epoch milliseconds; at most TOLD_MAX. */
  private readonly told = new Map<HostId, number>()
  /** The last connection that was tried to each member; bounded likewise. */
  private readonly knocks = new Map<HostId, Knocked>()
  /** A connection is being tried: only one at a time is. */
  private isKnocking = false
  private saidLoopback = false
  /** The seeds that led back to this agent when they were last looked at; at most those that are tried. */
  private readonly ownSeeds = new Set<Address>()
  /** The last seed that did not answer, by the finding that names it: at most one a code. */
  private readonly mute = new Map<FindingCode, Address>()

  constructor(parts: Parts) {
    this.parts = parts
  }

  /** The seeds as resolved: from loopback no other host is reached. */
  seeds(addresses: readonly Address[]): void {
    const { address, findings, say } = this.parts
    const elsewhere = addresses.find((seed) => this.isOutOfReach(seed))
    if (elsewhere === undefined) return findings.over('bind.loopback')
    const finding = createFinding('bind.loopback', { bind: address, seed: elsewhere })
    findings.tell(finding)
    if (!this.saidLoopback) say('warn', `${finding.impact} ${describeFinding(finding).text}`)
    this.saidLoopback = true
  }

  /** A seed gives no answer by UDP: it may be starting, or its port is closed for UDP alone. */
  async silent(seed: Address): Promise<void> {
    const { address, isRefusedBy, leadsBack, pause, sendsTo, whoHasKeys } = this.parts
    // One that was starting may have answered since then, as an agent of another ring.
    this.met()
    // No port is closed there.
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
    // On a busy host the first question may have had no answer in time.
    if ((await isRefusedBy(seed)) || !this.isTried(seed)) return
    if (keyed === 'another cluster')
      this.blocked(seed, createFinding('seed.foreign', { seed, canSwitch: false }))
    else if (keyed !== undefined) this.apart(seed, keyed)
    else this.blocked(seed, createFinding('udp.blocked', { seed, reason: 'no-udp-reply' }))
  }

  /** The seed is tried on, for a balancer may lead to another agent next time. */
  private own(seed: Address): void {
    const silent = { address: seed, leadsTo: 'self' } as const
    const warning = `Seed ${seed} ${describeSilentSeed(silent)}. ${String(fixSilentSeed(silent))}`
    if (!this.ownSeeds.has(seed)) this.parts.say('warn', warning)
    this.ownSeeds.add(seed)
    if (this.mute.get('udp.blocked') !== seed) return
    this.mute.delete('udp.blocked')
    this.parts.findings.over('udp.blocked')
  }

  /** A newcomer does as the cluster does. Of two members nobody here knows which one does as the others. */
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

  /** A seed has answered, or a member is up: it may be the seed that was silent. */
  met(): void {
    for (const seed of this.ownSeeds) if (!this.isTried(seed)) this.ownSeeds.delete(seed)
    for (const [code, seed] of this.mute) {
      if (this.isTried(seed)) continue
      this.mute.delete(code)
      this.parts.findings.over(code)
    }
  }

  /**
   * A member, or this agent itself, has refuted a suspicion. Where suspicions go on, this agent tries a
   * connection to the address that the member advertises. All agents may do so at once, so each waits for
   * a random time before.
   */
  async refuted(hostId: HostId): Promise<void> {
    const { address, identity, view, evidence, say, now, pause } = this.parts
    if (this.isKnocking || this.knockOf(hostId) !== undefined) return
    // Asked before the view is made, which is large: most members are suspected once and never again.
    if (refutationsOf(evidence(hostId), now()) === 0) return
    this.isKnocking = true
    // A member that stood still has said so by the end of this pause, which explains the suspicion.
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

  /** The view of gossip, which takes a seed that leads back to this agent for a silent one. */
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

  /** What became of the last connection that was tried to where a member says it is. */
  knock(hostId: HostId): Knock | undefined {
    return this.knockOf(hostId)?.answer
  }

  private knockOf(hostId: HostId): Knocked | undefined {
    const last = this.knocks.get(hostId)
    return last !== undefined && this.parts.now() - last.time < LASTING ? last : undefined
  }

  /** Whether a seed is on another host, which no packet from loopback reaches. */
  private isOutOfReach(seed: Address): boolean {
    return isLoopback(hostOf(this.parts.address)) && !isLoopback(hostOf(seed))
  }

  /** Whether the last ping to a seed went unanswered. */
  private isTried(seed: Address): boolean {
    const known = this.parts.seeds().find(({ address }) => address === seed)
    return known?.state === 'trying' && known.tries !== 0
  }
}

function hostOf(address: Address): string {
  return splitAddress(address)?.host ?? ''
}

/** Asked twice before it counts as closed: this agent may have stood still itself. */
async function answerOf(address: Address): Promise<Knock> {
  const first = await knockAt(address)
  return first === 'open' ? first : knockAt(address)
}
