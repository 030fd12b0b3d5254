/**
 * Measures for how long an outage has kept each node from the ring voters. It reads the simulator's
 * own state, so no verdict of the failure detector can excuse the removal of a reachable node.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import { majority } from './quorums.ts'
import { toMicros } from '../../../engine/clock.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { World } from '../../../engine/world.ts'

/** The voters must notice the end of an outage within this time. */
const RETURN_DETECTION_MS: Millis = 30_000

interface Absence {
  readonly from: Millis
  /** Infinity while it lasts. */
  to: Millis
}

export class OutageLog {
  /** The last absence of each node. */
  private readonly absences = new Map<HostId, Absence>()

  /** Notes which nodes are off, starved of CPU time, or cut off from most of these voters. */
  sample({ hosts, network, now }: World, voters: readonly HostId[]): void {
    const isLinked = (one: VirtualHost, other: VirtualHost): boolean =>
      network.faults.getLossRate(one.index, other.index, toMicros(now)) < 1
    const voterHosts = hosts.filter(({ hostId }) => voters.includes(hostId))
    for (const host of hosts) {
      const isAbsent =
        host.node === undefined ||
        // In an outage, only a starved host has limited CPU time.
        host.processor !== undefined ||
        voterHosts.filter((voter) => isLinked(host, voter)).length < majority(voters.length)
      const last = this.absences.get(host.hostId)
      if (last?.to === Infinity) last.to = isAbsent ? Infinity : now
      else if (isAbsent) this.absences.set(host.hostId, { from: now, to: Infinity })
    }
  }

  /** The length of a node's absence, or 0 once the voters have had time to notice its return. */
  getDowntime(hostId: HostId, now: Millis): Millis {
    const absence = this.absences.get(hostId)
    if (absence === undefined || now - absence.to > RETURN_DETECTION_MS) return 0
    return Math.min(absence.to, now) - absence.from
  }
}
