/**
 * Checks every few seconds that the advertised address still leads to this agent. DHCP, DNS and a
 * network that comes up late can all make the address that was chosen at startup wrong.
 *
 * An agent with a name in `advertise` follows it among its host's addresses, and behind NAT to any
 * address. An agent that chooses its own keeps it while the host has it, and otherwise takes another
 * of the same subnet until it is back. Any other address is fixed.
 */
import { isIP } from 'node:net'
import { isLoopback } from '../../base/address.ts'
import type { Address, Millis } from '../../base/machine.ts'
import { createFinding } from '../../reports/finding.ts'
import { isProvisionalAddress, isWildcard, splitValidAddress } from '../net/advertised-address.ts'
import { canonicalAddress, getIpVersion } from '../net/endpoints.ts'
import type { FindingReporter } from './local-findings.ts'

export const ADDRESS_CHECK_INTERVAL_MS: Millis = 5000
/** A problem counts once this many checks in a row find one, so a short outage moves nothing. */
export const CONFIRMING_CHECKS = 5
/** After an hour without a problem, earlier moves no longer delay the next one. */
export const SETTLING_CHECKS = 3_600_000 / ADDRESS_CHECK_INTERVAL_MS
/** Enough to reach `SETTLING_CHECKS`, and too few to overflow a shift. */
const MAX_DOUBLINGS = 8
const MAX_LOST_HOSTS = 4
/** Reserved for documentation (RFC 5737 and RFC 3849), so no host has them. */
const UNUSED_HOSTS = { 4: '192.0.2.213', 6: '2001:db8::d5' }

/** What the operating system and DNS say now. All hosts are IP addresses. */
export interface AddressEnvironment {
  /** Undefined if that cannot be determined. */
  canBind(host: string): Promise<boolean | undefined>
  /** Whether an interface that is up and connected has the address. */
  isListed(host: string): boolean
  /** Whether the address is that of a container bridge or a tunnel. */
  isVirtual(host: string): boolean
  /** Returns a test for the subnet that a local address has now. */
  captureSubnet(host: string): (other: string) => boolean
  /** Returns no address if the lookup fails. */
  lookUp(name: string): Promise<readonly string[]>
  /** The source address of the route to the seeds, if there is one. */
  findRouteSource(): Promise<string | undefined>
  /** The address that an agent without `advertise` would choose at a start. */
  choose(): Promise<string | undefined>
  /** The address that a restart would bind. Undefined if a name that it needs does not resolve. */
  resolveBind(): Promise<string | undefined>
}

/**
 * A decision to restart at another address, with what the next watch must remember. The restart
 * takes these addresses without asking DNS, whose next answer may differ or fail.
 */
export interface AddressMove {
  readonly to: Address
  readonly boundHost: string
  /** The addresses that the agent has left because the host lost them. At most `MAX_LOST_HOSTS`. */
  readonly lostHosts: readonly string[]
  /** The number of moves since the address was last settled. */
  readonly count: number
  readonly isBehindNat: boolean
}

export interface AddressWatchDeps {
  readonly address: Address
  readonly settings: { readonly bind: string; readonly advertise: string }
  readonly boundHost: string
  /** The move that has started this agent, if any. */
  readonly lastMove: AddressMove | undefined
  readonly network: AddressEnvironment
  /** Whether a seed or a member is on another host. */
  readonly hasRemotePeers: () => boolean
  readonly findings: FindingReporter
  /** Called when `address.lost` is reported. */
  readonly onLost: (replacement: Address | undefined) => void
  /** Called at most once per problem. */
  readonly onMove: (move: AddressMove) => void
}

type Target = Pick<AddressMove, 'to' | 'boundHost'>

interface Problem {
  /**
   * - `lost`: the host no longer has the address, or it is one that no other host can use.
   * - `outdated`: the name, or the route to the seeds, has another address.
   * - `returned`: the address works, but only stands in for one that is back.
   */
  readonly kind: 'lost' | 'outdated' | 'returned'
  readonly replacement: string | undefined
}

/** An unbroken series of checks that have found a problem. */
interface Episode {
  /** The checks that confirm a problem other than a loss. */
  readonly requiredChecks: number
  checks: number
  checksWithReplacement: number
  isReported: boolean
  hasMoved: boolean
}

export class AddressWatch {
  private readonly deps: AddressWatchDeps
  private readonly host: string
  private readonly port: number
  /** The name in `advertise`, if it has one. */
  private readonly name: string | undefined
  private readonly isSelfChosen: boolean
  private readonly isInSubnet: (host: string) => boolean
  private readonly lostHosts: readonly string[]
  /** An address that this host has never had is one behind NAT. */
  private wasAssigned: boolean
  /** Whether the address is a bridge's or a move's, and the route to the seeds has never used it. */
  private isFallback: boolean
  private moveCount: number
  private quietChecks = 0
  private episode: Episode | undefined

  constructor(deps: AddressWatchDeps) {
    const { address, settings, boundHost, lastMove, network } = deps
    const [host, port] = splitValidAddress(address)
    const [given] = splitValidAddress(settings.advertise)
    const isGiven = given !== '' && !isWildcard(given)
    this.deps = deps
    this.host = host
    this.port = port
    this.name = isGiven && isIP(given) === 0 ? given : undefined
    this.isSelfChosen = !isGiven && isWildcard(boundHost)
    this.isInSubnet = network.captureSubnet(host)
    this.lostHosts = lastMove?.lostHosts ?? []
    this.wasAssigned = this.isSelfChosen
    this.isFallback = lastMove !== undefined || network.isVirtual(host)
    this.moveCount = lastMove?.count ?? 0
  }

  /** False if the operator has chosen an address such as loopback, which a host never loses. */
  get isNeeded(): boolean {
    const isFixed = this.name === undefined && !this.isSelfChosen
    return !isLoopback(this.deps.boundHost) && !(isFixed && isProvisionalAddress(this.host))
  }

  /** Stays true after a move, because a DNS outage can resolve the name to the private address. */
  private get isBehindNat(): boolean {
    return !this.wasAssigned || this.deps.lastMove?.isBehindNat === true
  }

  async check(): Promise<void> {
    const problem = await this.findProblem()
    this.quietChecks = problem === undefined ? this.quietChecks + 1 : 0
    if (this.quietChecks >= SETTLING_CHECKS) this.moveCount = 0
    if (problem !== undefined) return this.confirm(problem)
    this.episode = undefined
    this.deps.findings.clear('address.lost')
  }

  private async confirm({ kind, replacement }: Problem): Promise<void> {
    const { address, findings, hasRemotePeers, onLost } = this.deps
    const target = replacement === undefined ? undefined : await this.planRestart(replacement)
    // Each round trip doubles the wait, up to an hour, so that it outlasts the period of a name that rotates.
    const episode = (this.episode ??= {
      requiredChecks: Math.min(
        CONFIRMING_CHECKS << Math.min(Math.floor(this.moveCount / 2), MAX_DOUBLINGS),
        SETTLING_CHECKS,
      ),
      checks: 0,
      checksWithReplacement: 0,
      isReported: false,
      hasMoved: false,
    })
    episode.checks++
    episode.checksWithReplacement = target === undefined ? 0 : episode.checksWithReplacement + 1
    // An address such as loopback will never start to work, so its replacement need not wait.
    const isUrgent = target !== undefined && isProvisionalAddress(this.host)
    const needed = isUrgent ? 1 : kind === 'lost' ? CONFIRMING_CHECKS : episode.requiredChecks

    if (kind === 'returned' || !hasRemotePeers()) {
      episode.isReported = false
      findings.clear('address.lost')
    } else if (episode.isReported || episode.checks >= needed) {
      findings.report(createFinding('address.lost', { address, replacement: target?.to ?? null }))
      if (!episode.isReported) onLost(target?.to)
      episode.isReported = true
    }
    if (target === undefined || episode.hasMoved || episode.checksWithReplacement < needed) return
    episode.hasMoved = true
    this.move(target, kind)
  }

  private move(target: Target, kind: Problem['kind']): void {
    const lost = kind === 'lost' ? [...this.lostHosts, this.host] : this.lostHosts
    // A return also ends the moves that followed that loss.
    const index = lost.indexOf(splitValidAddress(target.to)[0])
    const lostHosts = index < 0 ? lost.slice(-MAX_LOST_HOSTS) : lost.slice(0, index)
    const { isBehindNat } = this
    this.deps.onMove({ ...target, lostHosts, count: ++this.moveCount, isBehindNat })
  }

  private async findProblem(): Promise<Problem | undefined> {
    const isAssigned = await this.isAssigned(this.host)
    this.wasAssigned ||= isAssigned === true
    const isLost = isProvisionalAddress(this.host)
      ? this.deps.hasRemotePeers()
      : this.wasAssigned && isAssigned === false
    if (this.name !== undefined) return this.checkName(this.name, isLost)
    if (this.isSelfChosen) return this.checkOwnChoice(isLost)
    return isLost ? { kind: 'lost', replacement: undefined } : undefined
  }

  /** An answer without a usable address, such as loopback, counts as none. */
  private async checkName(name: string, isLost: boolean): Promise<Problem | undefined> {
    const all = await this.deps.network.lookUp(name)
    const version = getIpVersion(this.deps.boundHost)
    const usable = all.filter((host) => isUsable(host) && getIpVersion(host) <= version)
    const isNamed = all.includes(this.host)
    if (isNamed && !isLost) return undefined
    // Without NAT, an address that this host lacks is another host's, such as its replacement's.
    const takesAny = !isNamed && (this.isBehindNat || isProvisionalAddress(this.host))
    const replacement = takesAny ? usable[0] : await this.findAssigned(usable)
    if (isLost) return { kind: 'lost', replacement }
    return replacement === undefined ? undefined : { kind: 'outdated', replacement }
  }

  /**
   * A usable address is replaced only within its subnet. An address on another network, such as a
   * management network, would stay valid although no peer can reach it.
   */
  private async checkOwnChoice(isLost: boolean): Promise<Problem | undefined> {
    const { host, lostHosts } = this
    const { network } = this.deps
    const source = this.isFallback ? await network.findRouteSource() : undefined
    const isRouted = source !== undefined && isUsable(source)
    // Choosing looks up the seeds, which a settled agent should not do every few seconds.
    if (!isLost && !isRouted && (await this.findAssigned(lostHosts)) === undefined) return undefined
    const chosen = await network.choose()
    if (chosen === host && isRouted) this.isFallback = false
    const isCandidate =
      chosen !== undefined && chosen !== host && isUsable(chosen) && !network.isVirtual(chosen)
    const other = isCandidate ? await this.findAssigned([chosen]) : undefined
    if (other === undefined) return isLost ? { kind: 'lost', replacement: undefined } : undefined
    if (isRouted) return { kind: isLost ? 'lost' : 'outdated', replacement: other }
    const isNear = !isUsable(host) || this.isInSubnet(other)
    if (isLost) return { kind: 'lost', replacement: isNear ? other : undefined }
    return isNear && lostHosts.includes(other)
      ? { kind: 'returned', replacement: other }
      : undefined
  }

  /**
   * Undefined if the restart would fail, which ends the process, or would listen on loopback, from
   * where an agent never moves again.
   */
  private async planRestart(replacement: string): Promise<Target | undefined> {
    const { network, settings } = this.deps
    const resolved = await network.resolveBind()
    if (resolved === undefined) return undefined
    const boundHost = splitValidAddress(settings.bind)[0] === this.name ? replacement : resolved
    if (isLoopback(boundHost) || (await network.canBind(boundHost)) !== true) return undefined
    return { to: canonicalAddress(replacement, this.port), boundHost }
  }

  private async findAssigned(hosts: readonly string[]): Promise<string | undefined> {
    for (const host of hosts) if ((await this.isAssigned(host)) === true) return host
    return undefined
  }

  /**
   * The list of interfaces omits one whose cable is unplugged, although that keeps its address, so
   * a bind decides. But it proves nothing where every bind succeeds, as with `ip_nonlocal_bind`.
   */
  private async isAssigned(host: string): Promise<boolean | undefined> {
    const { network } = this.deps
    const canBind = await network.canBind(host)
    if (canBind !== true || network.isListed(host)) return canBind
    return (await network.canBind(UNUSED_HOSTS[getIpVersion(host)])) !== true
  }
}

/** Whether other hosts could reach an agent at this address. */
function isUsable(host: string): boolean {
  return !isProvisionalAddress(host) && !isWildcard(host)
}
