/**
 * Reports members that advertise an IPv6 address to an agent whose sockets are IPv4-only. Such a
 * member can still reach this agent, so it looks alive while every message to it is dropped.
 */
import { createFinding } from '../../reports/finding.ts'
import type { Address } from '../../base/machine.ts'
import type { NodeEvent } from '../../node/node.ts'
import type { HostId, Identity } from '../../gossip/identity.ts'
import type { FindingReporter } from './local-findings.ts'

interface AddressFamilyCheckDeps {
  /** The address that this agent advertises. */
  readonly address: Address
  readonly canSendTo: (address: Address) => boolean
  readonly findings: FindingReporter
}

export class AddressFamilyCheck {
  private readonly deps: AddressFamilyCheckDeps
  /** A member stays here until it leaves, is removed, or returns with a reachable address. */
  private readonly unreachable = new Map<HostId, Identity>()

  constructor(deps: AddressFamilyCheckDeps) {
    this.deps = deps
  }

  handleEvent(event: NodeEvent): void {
    if (event.kind === 'member.up' || event.kind === 'member.refuted') this.track(event.member)
    if (event.kind === 'member.left' || event.kind === 'member.removed') this.forget(event.member)
  }

  private track(member: Identity): void {
    if (this.deps.canSendTo(member.address)) return this.forget(member)
    this.unreachable.set(member.hostId, member)
    this.report()
  }

  private forget({ hostId }: Identity): void {
    if (this.unreachable.delete(hostId)) this.report()
  }

  private report(): void {
    const { address, findings } = this.deps
    const [member] = this.unreachable.values()
    if (member === undefined) return findings.clear('address.family')
    const others = this.unreachable.size - 1
    const evidence = { address, member: { name: member.name, address: member.address }, others }
    findings.report(createFinding('address.family', evidence))
  }
}
