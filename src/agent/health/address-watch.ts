/**
 * Checks every few seconds that the advertised address still leads to this agent. DHCP, DNS and a
 * network that comes up late can all make the address that was chosen at startup wrong.
 */
import type { Address, Millis } from '../../base/machine.js'
import { createFinding } from '../../reports/finding.js'
import { isProvisionalAddress, splitValidAddress } from '../net/advertised-address.js'
import type { FindingReporter } from './local-findings.js'

export const ADDRESS_CHECK_INTERVAL_MS: Millis = 5000
/** A problem counts once this many checks in a row agree on it, so a short outage moves nothing. */
export const CONFIRMING_CHECKS = 5

export interface AddressWatchDeps {
  readonly address: Address
  /** Whether this host has that IP address now, or undefined if that cannot be determined. */
  readonly isAssigned: (host: string) => Promise<boolean | undefined>
  /** Whether an IP address is in the subnet that the advertised one had at startup. */
  readonly isInSubnet: (host: string) => boolean
  /** Whether the agent has itself chosen the address of a container bridge or a tunnel. */
  readonly isVirtual: boolean
  /** The source address of the route to the seeds, unless there is none or it is loopback. */
  readonly findRouteSource: () => Promise<string | undefined>
  /** The IP addresses that the name in `advertise` has now. Undefined without a name or an answer. */
  readonly lookUpName: () => Promise<readonly string[] | undefined>
  /** The address that a restart would advertise, unless that is unknown or useless to other hosts. */
  readonly chooseAgain: () => Promise<Address | undefined>
  /** Whether a seed or a member is on another host. */
  readonly hasRemotePeers: () => boolean
  readonly findings: FindingReporter
  /** Called once per confirmed problem. `replacement` is the address that a restart would take. */
  readonly onLost: (replacement: Address | undefined) => void
}

export class AddressWatch {
  private readonly deps: AddressWatchDeps
  private readonly host: string
  /** An address that this host has never had is one behind NAT. */
  private wasAssigned = false
  /** Whether the address is a virtual one that the route to the seeds has never used. */
  private isFallback: boolean
  /** The problem that the last checks have found, if any. */
  private problem: { readonly replacement: Address | undefined; checks: number } | undefined

  constructor(deps: AddressWatchDeps) {
    this.deps = deps
    this.host = splitValidAddress(deps.address)[0]
    this.isFallback = deps.isVirtual
  }

  async check(): Promise<void> {
    const { address, findings, onLost } = this.deps
    const isValid = await this.isValid()
    const isSuperseded = await this.isSuperseded()
    if (isValid && !isSuperseded) {
      this.problem = undefined
      findings.clear('address.lost')
      return
    }
    const replacement = await this.findReplacement(isSuperseded)
    if (this.problem === undefined || this.problem.replacement !== replacement)
      this.problem = { replacement, checks: 0 }
    // An address such as loopback will never start to work, so its replacement need not wait.
    const isUrgent = replacement !== undefined && isProvisionalAddress(this.host)
    if (++this.problem.checks !== (isUrgent ? 1 : CONFIRMING_CHECKS)) return
    findings.report(createFinding('address.lost', { address, replacement: replacement ?? null }))
    onLost(replacement)
  }

  private async isValid(): Promise<boolean> {
    const { host, deps } = this
    const isAssigned = await deps.isAssigned(host)
    this.wasAssigned ||= isAssigned === true
    if (isProvisionalAddress(host) && deps.hasRemotePeers()) return false
    if (this.wasAssigned) return isAssigned !== false
    // Behind NAT, only a name can show that the address has changed.
    return (await deps.lookUpName())?.includes(host) ?? true
  }

  /** Whether the address was only a fallback, and the seeds can now be reached from another. */
  private async isSuperseded(): Promise<boolean> {
    const source = this.isFallback ? await this.deps.findRouteSource() : undefined
    if (source === this.host) this.isFallback = false
    return this.isFallback && source !== undefined
  }

  /**
   * An agent that had a usable address of its own host moves only within that subnet. An address on
   * another network, such as a management network, would stay valid although no peer can reach it.
   */
  private async findReplacement(isSuperseded: boolean): Promise<Address | undefined> {
    const chosen = await this.deps.chooseAgain()
    if (chosen === undefined || chosen === this.deps.address) return undefined
    const [host] = splitValidAddress(chosen)
    if (isProvisionalAddress(host)) return undefined
    if (!this.wasAssigned) return chosen
    const wasUsable = !isSuperseded && !isProvisionalAddress(this.host)
    if (wasUsable && !this.deps.isInSubnet(host)) return undefined
    return (await this.deps.isAssigned(host)) === true ? chosen : undefined
  }
}
