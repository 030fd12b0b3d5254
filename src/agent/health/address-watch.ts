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
  /** The problem that the last checks have found, if any. */
  private problem: { readonly replacement: Address | undefined; checks: number } | undefined

  constructor(deps: AddressWatchDeps) {
    this.deps = deps
    this.host = splitValidAddress(deps.address)[0]
  }

  async check(): Promise<void> {
    const { address, findings, onLost } = this.deps
    if (await this.isValid()) {
      this.problem = undefined
      findings.clear('address.lost')
      return
    }
    const replacement = await this.findReplacement()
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

  /** An agent that had an address of its own host moves only to another such address. */
  private async findReplacement(): Promise<Address | undefined> {
    const chosen = await this.deps.chooseAgain()
    if (chosen === undefined || chosen === this.deps.address) return undefined
    const [host] = splitValidAddress(chosen)
    if (isProvisionalAddress(host)) return undefined
    return !this.wasAssigned || (await this.deps.isAssigned(host)) === true ? chosen : undefined
  }
}
