/** Notes when the convergence probes of other agents arrive, and reports that to them. */
import type { Host } from '../../../agent/feature.ts'
import { BoundedMap } from '../../../base/collections/bounded-map.ts'
import type { Millis } from '../../../base/machine.ts'
import { PROBE_METADATA_KEY } from '../../../base/metadata-keys.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { entersRing } from '../../../gossip/role.ts'
import { isPresent } from '../../../gossip/precedence.ts'
import type { NodeEvent } from '../../../node/node.ts'
import type { ProbeReport } from './messages.ts'

/** A starting agent receives the last probe of every member that has ever sent one. */
const MAX_ORIGINS = 1024

export class ProbeReceiver {
  private readonly host: Pick<Host, 'node' | 'clock'>
  /** The latest probe of each origin. */
  private readonly arrivals = new BoundedMap<HostId, { readonly id: string; readonly at: Millis }>(
    MAX_ORIGINS,
  )

  constructor(host: ProbeReceiver['host']) {
    this.host = host
  }

  handleEvent(event: NodeEvent): void {
    if (event.kind !== 'member.facts' || !event.keys.includes(PROBE_METADATA_KEY)) return
    const { node, clock } = this.host
    const origin = event.member.hostId
    const id = new TextDecoder().decode(node.getLastMetadata(origin, PROBE_METADATA_KEY))
    if (this.arrivals.get(origin)?.id !== id) this.arrivals.set(origin, { id, at: clock.now() })
  }

  report(origin: HostId, id: string): ProbeReport {
    const { node, clock } = this.host
    const { table, record } = node
    let members = 0
    let membersDigest = 0
    for (let index = 0; index < table.end; index++) {
      // Application hosts come and go all the time.
      if (!table.has(index) || !isPresent(table.state(index))) continue
      const identity = table.identity(index)
      if (!entersRing(identity)) continue
      members++
      membersDigest = (membersDigest + identity.tag) % 2 ** 32
    }
    const arrival = this.arrivals.get(origin)
    return {
      generation: node.identityOf(node.self)?.generation ?? 0,
      ageMicros: arrival?.id === id ? (clock.now() - arrival.at) * 1000 : null,
      ringDigest: record?.digest ?? '',
      epoch: record?.record.epoch ?? 0,
      members,
      membersDigest,
    }
  }
}
