/**
 * Diagnoses why agents cannot reach each other: a wrong advertised address, a firewall that passes
 * TCP but not UDP, or a loopback bind address with remote seeds.
 */
import { BoundedMap } from '../../base/collections/bounded-map.ts'
import { findAddressConflicts } from '../../reports/address-conflicts.ts'
import {
  createFinding,
  describeFinding,
  type Finding,
  type FindingCode,
} from '../../reports/finding.ts'
import { describeUnresponsiveSeed } from '../../reports/findings/ring-findings.ts'
import { adviseOnUnresponsiveSeed } from '../../reports/no-ring.ts'
import { isLoopback, splitAddress } from '../../base/address.ts'
import type { Address, Millis } from '../../base/machine.ts'
import {
  countRecentRefutations,
  checkFlappingMember,
  type MemberObservations,
  type ConnectTestResult,
} from '../../reports/suspected.ts'
import type { HostId, Identity } from '../../gossip/identity.ts'
import { isLiveMember } from '../../gossip/member-status.ts'
import type { Evidence, GossipView, SeedView } from '../../gossip/view.ts'
import { createSystemRandom } from '../system/entropy.ts'
import type { Log } from '../events/log.ts'
import { probeTcpPort } from '../net/tcp-probe.ts'
import { judgePort } from './blocked-port.ts'
import type { LocalFindings } from './local-findings.ts'

/**
 * Which of two agents has a keyring. 'another cluster' means that the seed has none and belongs to
 * a different cluster.
 */
export type KeyringOwner = 'this agent' | 'the seed' | 'another cluster'

interface ConnectivityMonitorDeps {
  readonly address: Address
  /** Whether the join token names a ring, but only this agent's own address. */
  readonly isTokenSelfAddressed?: boolean
  readonly findings: Pick<LocalFindings, 'report' | 'clear'>
  readonly log: Log['say']
  readonly view: (only?: readonly HostId[]) => GossipView
  /** Separate from `view`, which is too expensive to build each time a member comes up. */
  readonly seeds: () => readonly SeedView[]
  readonly identity: (hostId: HostId) => Identity | undefined
  readonly evidence: (hostId: HostId) => readonly Evidence[]
  /** Epoch milliseconds. */
  readonly now: () => number
  /** Resolves to false if the agent stops first. */
  readonly sleep: (delayMs: Millis) => Promise<boolean>
  /** Whether this agent's sockets can send to the address. IPv4 sockets cannot reach IPv6. */
  readonly canSendTo: (address: Address) => boolean
  /** Returns the address that this agent uses for a member's advertised one. */
  readonly getRoute: (address: Address) => Address
  /** Whether the seed rejects this agent's key or ring. Other components report that. */
  readonly isRejectedBy: (seed: Address) => Promise<boolean>
  /** Whether packets to the seed are routed back to this agent by a router or load balancer. */
  readonly routesToSelf: (seed: Address) => Promise<boolean>
  /** Whether the seed's process responds promptly to a new ping. */
  readonly respondsOverUdp: (seed: Address) => Promise<boolean>
  /** Whether the seed's process, and not only its kernel, responds promptly to a connection. */
  readonly respondsOverTcp: (seed: Address) => Promise<boolean>
  /** Whether an HTTP server listens at the seed's address, such as the API of an agent. */
  readonly servesHttp: (seed: Address) => Promise<boolean>
  /** Which of this agent and the seed has a keyring, if only one does. */
  readonly detectOneSidedEncryption: (seed: Address) => Promise<KeyringOwner | undefined>
  /**
   * Whether this agent is a ring member. A member is never advised to change its keys for a joining
   * node.
   */
  readonly isMember: () => boolean
}

/** Minimum time between warnings about the same member. */
const WARNING_INTERVAL_MS: Millis = 3_600_000
/** How long the result of a connection attempt is cached. */
const CONNECT_RESULT_TTL_MS: Millis = 300_000
/** A starting agent accepts TCP connections up to this long before it responds to UDP. */
const STARTUP_GRACE_MS: Millis = 5000
/** A silent seed gets at most this many grace periods while this process keeps being paused. */
const MAX_GRACE_PERIODS = 6
/** Size limit of the per-member maps. */
const MAX_TRACKED_MEMBERS = 256

/** The result of a connection attempt, and its time in epoch milliseconds. */
interface ConnectAttempt {
  readonly time: number
  readonly result: ConnectTestResult
}

export class ConnectivityMonitor implements MemberObservations {
  private readonly deps: ConnectivityMonitorDeps
  /** In epoch milliseconds. Bounded by `MAX_TRACKED_MEMBERS`. */
  private readonly lastWarnedAt = new BoundedMap<HostId, number>(MAX_TRACKED_MEMBERS)
  /** The last attempt per member. Bounded by `MAX_TRACKED_MEMBERS`. */
  private readonly connectAttempts = new BoundedMap<HostId, ConnectAttempt>(MAX_TRACKED_MEMBERS)
  /** Only one connection attempt runs at a time. */
  private isConnecting = false
  private hasWarnedOfLoopback = false
  private localPauses = 0
  /** Seeds that routed back to this agent when last checked. Bounded by the unresponsive seeds. */
  private readonly selfRoutedSeeds = new Set<Address>()
  /** The unresponsive seed that each active finding is about. Bounded: one per code. */
  private readonly seedByFinding = new Map<FindingCode, Address>()

  constructor(deps: ConnectivityMonitorDeps) {
    this.deps = deps
  }

  /** Reports resolved seeds on other hosts, which an agent bound to loopback cannot reach. */
  checkSeedAddresses(addresses: readonly Address[]): void {
    const { address, findings, log } = this.deps
    const remoteSeed = addresses.find((seed) => this.isUnreachableFromLoopback(seed))
    if (remoteSeed === undefined) return findings.clear('bind.loopback')
    const finding = createFinding('bind.loopback', { bind: address, seed: remoteSeed })
    findings.report(finding)
    if (!this.hasWarnedOfLoopback) log('warn', `${finding.impact} ${describeFinding(finding).text}`)
    this.hasWarnedOfLoopback = true
  }

  /**
   * Diagnoses a seed that does not respond to UDP. It may just be starting, or only UDP may be
   * blocked.
   */
  async diagnoseSilentSeed(seed: Address): Promise<void> {
    const { address, isRejectedBy, routesToSelf, canSendTo, detectOneSidedEncryption } = this.deps
    // A seed that was starting may have responded meanwhile, as a member of another ring.
    this.clearResolvedFindings()
    // Already reported as `bind.loopback`. No firewall is involved.
    if (this.isUnreachableFromLoopback(seed)) return
    if (!canSendTo(seed)) {
      this.reportSeedFinding(
        seed,
        createFinding('udp.blocked', { seed, reason: 'ipv6-seed', bind: address }),
      )
      return
    }
    if (await isRejectedBy(seed)) return
    if (!(await this.waitForStartingSeed())) return
    const isOpen = this.isUnresponsive(seed) && (await probeTcpPort(seed)) === 'open'
    if (isOpen && (await routesToSelf(seed))) {
      this.reportSelfRoutedSeed(seed)
      return
    }
    this.selfRoutedSeeds.delete(seed)
    if (!isOpen) return
    if (await this.deps.servesHttp(seed)) {
      this.reportSeedFinding(seed, createFinding('seed.http', { seed }))
      return
    }
    const keyringOwner = await detectOneSidedEncryption(seed)
    // Check again, because on a busy host the first handshake may have timed out.
    if ((await isRejectedBy(seed)) || !this.isUnresponsive(seed)) return
    if (keyringOwner === 'another cluster')
      this.reportSeedFinding(seed, createFinding('seed.foreign', { seed, canSwitch: false }))
    else if (keyringOwner !== undefined) this.reportOneSidedEncryption(seed, keyringOwner)
    else if (await this.isUdpBlocked(seed))
      this.reportSeedFinding(seed, createFinding('udp.blocked', { seed, reason: 'no-udp-reply' }))
  }

  private async isUdpBlocked(seed: Address): Promise<boolean> {
    const port = await judgePort(
      () => this.deps.respondsOverUdp(seed),
      () => this.deps.respondsOverTcp(seed),
    )
    return port === 'blocked' && this.isUnresponsive(seed)
  }

  handleLocalPause(): void {
    this.localPauses++
  }

  /**
   * Waits for a grace period in which this process was not paused. Without CPU time it cannot tell a
   * silent seed from a slow one, and the diagnosis would take more of that time from both.
   *
   * @returns false if the agent stops first
   */
  private async waitForStartingSeed(): Promise<boolean> {
    for (let period = 0; period < MAX_GRACE_PERIODS; period++) {
      const pausesBefore = this.localPauses
      if (!(await this.deps.sleep(STARTUP_GRACE_MS))) return false
      if (this.localPauses === pausesBefore) break
    }
    return true
  }

  /** The seed stays in use, because a load balancer may pick another agent next time. */
  private reportSelfRoutedSeed(seed: Address): void {
    const selfRouted = { address: seed, leadsTo: 'self' } as const
    const warning = `Seed ${seed} ${describeUnresponsiveSeed(selfRouted)}. ${String(adviseOnUnresponsiveSeed(selfRouted))}`
    if (!this.selfRoutedSeeds.has(seed)) this.deps.log('warn', warning)
    this.selfRoutedSeeds.add(seed)
    if (this.seedByFinding.get('udp.blocked') !== seed) return
    this.seedByFinding.delete('udp.blocked')
    this.deps.findings.clear('udp.blocked')
  }

  /**
   * A joining node should adopt the cluster's configuration. Between two members, this agent cannot
   * tell which one is misconfigured.
   */
  private reportOneSidedEncryption(
    seed: Address,
    keyringOwner: Exclude<KeyringOwner, 'another cluster'>,
  ): void {
    const isMember = this.deps.isMember()
    // A member without a keyring has no other way to learn that its peers use one.
    if (isMember && keyringOwner === 'the seed') {
      const peers = [{ address: seed, problem: 'only-encrypted' as const }]
      return this.reportSeedFinding(seed, createFinding('key.unknown', { peers }))
    }
    const reason = keyringOwner === 'this agent' ? 'keyring-only-here' : 'keyring-only-there'
    this.reportSeedFinding(seed, createFinding('udp.blocked', { seed, reason, isMember }))
  }

  private reportSeedFinding(seed: Address, finding: Finding): void {
    this.seedByFinding.set(finding.code, seed)
    this.deps.findings.report(finding)
    this.deps.log('warn', describeFinding(finding).text)
  }

  /**
   * Clears the findings about seeds that now respond. Call it when a seed responds or a member
   * comes up.
   */
  clearResolvedFindings(): void {
    for (const seed of this.selfRoutedSeeds)
      if (!this.isUnresponsive(seed)) this.selfRoutedSeeds.delete(seed)
    for (const [code, seed] of this.seedByFinding) {
      if (this.isUnresponsive(seed)) continue
      this.seedByFinding.delete(code)
      this.deps.findings.clear(code)
    }
  }

  /**
   * Called when a member refutes a suspicion. If that happens repeatedly, tries a
   * TCP connection to the member's advertised address, after a random delay so that agents do not
   * all connect at once.
   */
  async handleRefutation(hostId: HostId): Promise<void> {
    const { address, identity, view, evidence, log, now, sleep } = this.deps
    if (this.isConnecting || this.getRecentAttempt(hostId) !== undefined) return
    // Checked before building the expensive view, because most members are suspected only once.
    if (countRecentRefutations(evidence(hostId), now()) === 0) return
    this.isConnecting = true
    // The delay also lets a member that had a process pause report it, which would explain the
    // suspicion.
    if (!(await sleep(createSystemRandom().between(STARTUP_GRACE_MS, 2 * STARTUP_GRACE_MS)))) return
    const tested = identity(hostId)
    const memberAddress = tested?.address ?? address
    const result =
      memberAddress === address ? 'open' : await probeTcpTwice(this.deps.getRoute(memberAddress))
    this.isConnecting = false
    const { members } = view()
    const member = members.find((each) => each.hostId === hostId)
    // A process that has stopped refuses connections, which says nothing about its port.
    if (member === undefined || !isLiveMember(member) || identity(hostId)?.tag !== tested?.tag)
      return
    this.connectAttempts.set(hostId, { time: now(), result })
    const self = members.find((each) => each.self)
    const conflicts = findAddressConflicts(members, evidence, now())
    // The event `address.conflict` has named the cause.
    if (conflicts.some((conflict) => conflict.members.includes(member))) return
    const finding = checkFlappingMember(member, this, now(), self)
    if (
      finding === undefined ||
      now() - (this.lastWarnedAt.get(hostId) ?? -Infinity) < WARNING_INTERVAL_MS
    )
      return
    this.lastWarnedAt.set(hostId, now())
    log('warn', describeFinding(finding).text)
  }

  /**
   * The gossip view, with self-routed seeds marked. Gossip itself sees them only as unresponsive.
   */
  view(only?: readonly HostId[]): GossipView {
    const view = this.deps.view(only)
    const seeds = view.seeds.map((seed): SeedView =>
      this.selfRoutedSeeds.has(seed.address) ? { ...seed, leadsTo: 'self' } : seed,
    )
    const { address, isTokenSelfAddressed = false } = this.deps
    return { ...view, seeds, ...(isTokenSelfAddressed && { selfAddressedToken: address }) }
  }

  evidence(hostId: HostId): readonly Evidence[] {
    return this.deps.evidence(hostId)
  }

  /** The result of the last connection attempt to the member's advertised address, if recent. */
  getConnectResult(hostId: HostId): ConnectTestResult | undefined {
    return this.getRecentAttempt(hostId)?.result
  }

  private getRecentAttempt(hostId: HostId): ConnectAttempt | undefined {
    const last = this.connectAttempts.get(hostId)
    return last !== undefined && this.deps.now() - last.time < CONNECT_RESULT_TTL_MS
      ? last
      : undefined
  }

  private isUnreachableFromLoopback(seed: Address): boolean {
    return isLoopback(getHost(this.deps.address)) && !isLoopback(getHost(seed))
  }

  /** Whether the last ping to the seed got no response. */
  private isUnresponsive(seed: Address): boolean {
    const seedView = this.deps.seeds().find(({ address }) => address === seed)
    return seedView?.state === 'trying' && seedView.tries !== 0
  }
}

function getHost(address: Address): string {
  return splitAddress(address)?.host ?? ''
}

/** Retries once on failure, which a pause of this process may have caused. */
async function probeTcpTwice(address: Address): Promise<ConnectTestResult> {
  const first = await probeTcpPort(address)
  return first === 'open' ? first : probeTcpPort(address)
}
