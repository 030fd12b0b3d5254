/** Recognizes datacenters in which every member is down, and advises on them as a whole. */
import type { AdvisedStep } from '../base/text/advice.ts'
import { compareNatural } from '../base/text/natural-order.ts'
import type { HostId } from '../gossip/identity.ts'
import type { RecordMember, RingRecord } from '../cluster/record/record.ts'
import {
  getCommandLineName,
  listRestartSteps,
  type QuorumLoss,
} from '../cluster/recovery-advice.ts'

export interface DownDatacenter {
  readonly dc: string
  readonly members: readonly RecordMember[]
}

/**
 * Leaves out a datacenter whose nodes are already being removed or replaced, and one with a single
 * node that an ordinary replacement can restore.
 */
export function findDownDatacenters(
  { members: all, moves }: RingRecord,
  down: ReadonlySet<HostId>,
  quorumLoss: QuorumLoss,
): DownDatacenter[] {
  // Without a node that has tokens, no datacenter can be removed.
  if (all.every(({ hostId, tokens }) => down.has(hostId) || tokens.length === 0)) return []
  const departing = moves.flatMap(({ kind, nodes }) =>
    kind === 'remove' || kind === 'replace' ? nodes : [],
  )
  const isDown = ({ hostId }: RecordMember): boolean =>
    down.has(hostId) && !departing.includes(hostId)
  return [...Map.groupBy(all, ({ dc }) => dc)]
    .map(([dc, members]) => ({ dc, members }))
    .filter(({ members }) => members.every(isDown))
    .filter(({ members }) => members.length > 1 || quorumLoss === 'voters')
    .sort((a, b) => compareNatural(a.dc, b.dc))
}

/** Returns the steps that bring the datacenters back, or else remove them. */
export function adviseOnDownDatacenters(
  record: RingRecord,
  datacenters: readonly DownDatacenter[],
  quorumLoss: QuorumLoss,
): AdvisedStep[] {
  const names = datacenters
    .flatMap(({ members }) => members.map((member) => getCommandLineName(record, member)))
    .sort(compareNatural)
  const argv = ['murmur', 'datacenter', 'remove', ...datacenters.map(({ dc }) => dc)]
  const when = names.length === 1 ? 'gone' : 'all gone'
  return [
    ...listRestartSteps(names, quorumLoss),
    { do: 'run', argv: [...argv, '--dry-run'], when },
    { do: 'run', argv: [...argv, '--accept-data-loss'], when, loses: names },
  ]
}
