/**
 * Findings about risks to data: replicas that are down or behind, too few nodes, and an unbalanced
 * ring.
 */
import { waitStep, type AdvisedStep } from '../../base/advice.js'
import { command, msg } from '../../base/message.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView } from '../../gossip/view.js'
import { imbalanceOf } from '../../ring/ownership.js'
import { placed } from '../../ring/placement.js'
import { DEFAULT_BAR } from '../../ring/rebalance.js'
import { settingsIn } from '../cluster-settings.js'
import type { Away } from './away.js'
import { createFinding, type Finding, type Symptom } from './finding.js'
import { countKeyspaceRanges } from './range-counts.js'
import { mending } from './renewing.js'
import { missedIn } from './missed-fact.js'
import { allocationOf, copiesOf, ringOf } from '../plan/layout.js'
import { isKept } from '../changes/requests.js'
import { passOver } from '../plan/rebalancing.js'
import { expendable, isWorthLevelling, POLICY_BAR } from '../changes/rules.js'
import { memberOf, nameIn, type RingRecord } from '../record/record.js'
import type { RingView } from './ring-view.js'

export function dataDangers(
  record: RingRecord,
  away: Away,
  view: GossipView,
  now: number,
  downSince?: RingView['downSince'],
): Symptom[] {
  return [
    ...copies(record, away),
    ...incomplete(record, away, view, now),
    ...thin(record),
    ...fading(record, away, view, now, downSince),
    ...uneven(record),
  ]
}

/** The advice if ranges lack only members that a recovery removed, which do not come back. */
const COPIED = waitStep(
  msg`their ranges are being streamed to other nodes. ${command('moves')} shows the progress`,
)

/** Reports ranges that are under-replicated because nodes are down or reject writes. */
function copies(record: RingRecord, away: Away): Finding[] {
  const { down, refusing } = away
  const refuse = new Set([...refusing].filter((hostId) => !down.has(hostId)))
  const absent = new Set([...down, ...refuse])
  if (absent.size === 0) return []
  const namesOf = (hostIds: ReadonlySet<HostId>): string[] =>
    [...hostIds].map((hostId) => nameIn(record, hostId))
  return record.keyspaces.flatMap((keyspace): Finding[] => {
    const counts = countKeyspaceRanges(record, keyspace, absent)
    if (counts.underReplicated === 0) return []
    const [step = COPIED, ...more] = mending(record, away)
    const evidence = {
      keyspace: keyspace.name,
      ...counts,
      down: namesOf(down),
      rejectingWrites: namesOf(refuse),
    }
    const code = counts.unavailable === 0 ? 'ranges.degraded' : 'ranges.unavailable'
    return [createFinding(code, evidence, [step, ...more])]
  })
}

/** Only repair finds the writes that a full disk rejected and for which no hint was stored. */
const COMPARED: AdvisedStep = {
  do: 'run',
  argv: ['murmur', 'repair', 'now'],
  when: 'late',
}

/** Reports replicas that missed writes, according to the coordinators of those writes. */
function incomplete(
  record: RingRecord,
  { down, steps }: Away,
  view: GossipView,
  now: number,
): Symptom[] {
  return missedIn(view, now, record).flatMap(({ hostId, from, away }) => {
    const member = memberOf(record, hostId)
    if (member === undefined) return []
    const evidence = { node: member.name, sinceMs: now - from, downMs: away }
    // A node that is down does not catch up.
    const advice = down.has(hostId) && steps.length > 0 ? steps : [CATCH_UP, COMPARED]
    return { ...createFinding('replica.behind', evidence, advice), hostId }
  })
}

const CATCH_UP = waitStep(
  msg`the node catches up automatically. ${command('repair status')} shows what is left`,
)

/** Reports keyspaces whose replication factor exceeds the number of nodes. */
function thin(record: RingRecord): Finding[] {
  const count = (dc: string): number =>
    record.members.filter((member) => member.tokens.length > 0 && (dc === '' || member.dc === dc))
      .length
  return record.keyspaces.flatMap(({ name, replication }) => {
    return copiesOf(replication)
      .filter(([dc, copiesThere]) => count(dc) < copiesThere)
      .map(([dc, replicationFactor]) =>
        createFinding('keyspace.few-nodes', {
          keyspace: name,
          dc,
          replicationFactor,
          nodes: count(dc),
        }),
      )
  })
}

/**
 * Reports down nodes that the cluster will soon replace automatically. Nodes that were stopped
 * gracefully, or whose rows are still needed, are exempt.
 */
function fading(
  record: RingRecord,
  away: Away,
  view: GossipView,
  now: number,
  downSince: RingView['downSince'],
): Finding[] {
  const { autoReplace, autoReplaceAfter } = settingsIn(record.config)
  if (!autoReplace || away.lacking === 'voters') return []
  // A node named by a range movement is either joining or already being removed.
  const moved = record.moves.flatMap(({ nodes, by }) => [...nodes, by])
  const spare = expendable(record, [...away.down], away.down).filter((id) => !moved.includes(id))
  return spare.flatMap((hostId) => {
    // A member that has not been seen since this agent started is missing from the view.
    const member = view.members.find((each) => each.hostId === hostId)
    const since = downSince?.get(hostId) ?? (member?.gone === null ? member.since : undefined)
    if (since === undefined || isKept(record, hostId, member?.generation ?? 0)) return []
    const secondsLeft = Math.max(0, Math.ceil(autoReplaceAfter - (now - since) / 1000))
    return [
      createFinding('node.expiring', { node: member?.name ?? nameIn(record, hostId), secondsLeft }),
    ]
  })
}

function uneven(record: RingRecord): Finding[] {
  const { autoRebalance, rebalanceAbove, rebalancePause } = settingsIn(record.config)
  if (record.moves.length > 0 || record.members.length < 2) return []
  const bar = Math.max(rebalanceAbove, DEFAULT_BAR)
  if (imbalanceOf(placed(ringOf(record), allocationOf(record, []))) <= bar) return []
  // Check what rebalancing could improve: a node cannot own more than the whole ring, however many
  // tokens it has.
  const ratio = Math.max(...passOver(record, POLICY_BAR).evened.map(({ before }) => before))
  if (ratio <= bar) return []
  const autoRebalanceAfterSeconds =
    autoRebalance && isWorthLevelling(record) ? rebalancePause : null
  return [createFinding('ring.uneven', { imbalance: ratio, autoRebalanceAfterSeconds })]
}
