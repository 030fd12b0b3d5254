/**
 * Checks that every wait ends: each member learns of each death, return and update within the bounds
 * of `checkers/time-bounds.ts`, although the routine never lets the whole cluster come to rest.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { NO_MEMBER, SELF } from '../../../../src/gossip/table/members.ts'
import { findLiveNodes, type LiveNode } from '../../../checkers/agreement.ts'
import type { CheckContext } from '../../../checkers/check-context.ts'
import type { Check, HostStep } from '../../../checkers/check.ts'
import { computeJoinBound, computeSilenceBound } from '../../../checkers/time-bounds.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { PlannedCauses } from './causes.ts'

const POLL_INTERVAL_MS: Millis = 5000

export class EndingWaitsCheck implements Check {
  readonly name = 'waits'
  private readonly context: CheckContext
  private readonly causes: PlannedCauses
  private readonly newsBound: Millis
  private readonly deathBound: Millis
  /** Each host's metadata version, and when a poll first saw it; bounded by the hosts. */
  private readonly versions = new Map<VirtualHost, { version: number; since: Millis }>()
  private nextPollAt: Millis = POLL_INTERVAL_MS

  constructor(context: CheckContext, causes: PlannedCauses) {
    this.context = context
    this.causes = causes
    const conditions = { settings: context.settings, size: context.scenario.nodes.length, loss: 0 }
    this.newsBound = computeJoinBound(conditions)
    this.deathBound = computeSilenceBound(conditions, { healthScore: 0, wasIrregular: true }, 1)
  }

  onStart({ host, now }: HostStep): void {
    this.versions.set(host, { version: 0, since: now })
  }

  onStep({ now }: HostStep): void {
    if (now < this.nextPollAt) return
    this.nextPollAt += POLL_INTERVAL_MS
    const hosts = [...this.versions.keys()]
    const undisturbed = findLiveNodes(hosts).filter(
      ({ host }) => !this.causes.wasSilent(host.name, now - this.newsBound, now),
    )
    for (const member of undisturbed) this.checkKnownAsAlive(member, undisturbed, now)
    for (const host of hosts)
      if (!host.hasProcess && now - host.diedAt > this.deathBound)
        this.checkKnownAsDead(host, undisturbed)
  }

  private checkKnownAsAlive(member: LiveNode, observers: readonly LiveNode[], now: Millis): void {
    const { tag, name } = member.table.identity(SELF)
    const version = member.table.metadataVersion(SELF)
    const last = this.versions.get(member.host)
    const since = last?.version === version ? last.since : now
    this.versions.set(member.host, { version, since })
    for (const { host, table } of observers) {
      const index = table.indexOfInstance(tag)
      if (index === NO_MEMBER || table.state(index) !== 'alive')
        this.context.report(host, `still does not have ${name} as alive`)
      else if (now - since > this.newsBound && table.metadataVersion(index) < version)
        this.context.report(host, `still lacks version ${version} of the metadata of ${name}`)
    }
  }

  private checkKnownAsDead({ hostId, name }: VirtualHost, observers: readonly LiveNode[]): void {
    for (const { host } of observers)
      if (host.node?.isPresent(hostId) === true)
        this.context.report(host, `has not noticed the death of ${name}`)
  }
}
