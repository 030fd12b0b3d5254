/** Findings that endanger copies of data: nodes that are down, too few nodes, an uneven ring. */
import { advise, type AdvisedStep } from '../../base/advice.js'
import { listed } from '../../base/listed.js'
import { natural } from '../../base/natural.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView } from '../../gossip/view.js'
import { imbalanceOf } from '../../ring/ownership.js'
import { eachLacking, placed, type Placement } from '../../ring/placement.js'
import { DEFAULT_BAR } from '../../ring/rebalance.js'
import { settingsIn } from '../cluster-settings.js'
import type { Away } from './away.js'
import type { Finding, Symptom } from './finding.js'
import { mending } from './renewing.js'
import { missedIn } from './missed-fact.js'
import { placementsOf } from '../plan/footprint.js'
import { allocationOf, copiesOf, ringOf } from '../plan/layout.js'
import { isKept } from '../changes/requests.js'
import { passOver } from '../plan/rebalancing.js'
import { expendable, isWorthLevelling, POLICY_BAR } from '../changes/rules.js'
import { majority, memberOf, nameIn, type RingRecord } from '../record/record.js'

export function dataDangers(
  record: RingRecord,
  away: Away,
  view: GossipView,
  now: number,
): Symptom[] {
  return [
    ...copies(record, away),
    ...incomplete(record, away, view, now),
    ...thin(record),
    ...fading(record, away, view, now),
    ...uneven(record),
  ]
}

/** The step where ranges only lack members that a recovery gave up: these do not come back. */
const COPIED: AdvisedStep = {
  do: 'wait',
  for: 'the others copy their rows, `murmur moves` shows the progress',
}

/** Ranges that lack copies for as long as nodes are down or refuse rows. */
function copies(record: RingRecord, away: Away): Finding[] {
  const { down, refusing } = away
  const refuse = new Set([...refusing].filter((hostId) => !down.has(hostId)))
  const absent = new Set([...down, ...refuse])
  if (absent.size === 0) return []
  return record.keyspaces.flatMap((keyspace): Finding[] => {
    const { name, replication } = keyspace
    const now = shortIn(placed(ringOf(record), replication), absent)
    // While a range moves, requests need a majority of its new replicas too.
    const coming = record.moves.map((move) =>
      shortIn(placementsOf(record, move, keyspace)[1], absent),
    )
    const { all, missing, lost } = [now, ...coming].find((each) => each.lost > 0) ?? now
    if (missing === 0) return []
    const [step = COPIED, ...more] = mending(record, away)
    const advice = advise(step, ...more)
    if (lost === 0) {
      const what = `keyspace ${name}: ${missing} of ${all} ranges miss a copy`
      return [{ code: 'ranges.degraded', grave: false, what, ...advice }]
    }
    const causes = [
      ...sayAll(record, down, 'is down', 'are down'),
      ...sayAll(record, refuse, 'refuses rows', 'refuse rows'),
    ]
    const what =
      `some reads and writes of keyspace ${name} fail: ${causes.join(', ')}, and ${lost} of ` +
      `${all} ranges have no majority`
    return [{ code: 'ranges.unavailable', grave: true, what, ...advice }]
  })
}

/** How many ranges there are, how many of them miss a copy, and how many their majority. */
function shortIn(
  placement: Placement,
  absent: ReadonlySet<HostId>,
): Record<'all' | 'missing' | 'lost', number> {
  const short = { all: placement.ring.size, missing: 0, lost: 0 }
  eachLacking(placement, absent, (_, able) => {
    short.missing++
    if (able < majority(placement.width)) short.lost++
  })
  return short
}

/** @returns one clause, or none where there are no such nodes */
function sayAll(
  record: RingRecord,
  hostIds: ReadonlySet<HostId>,
  one: string,
  several: string,
): string[] {
  const names = [...hostIds].map((hostId) => nameIn(record, hostId)).sort(natural)
  return names.length === 0 ? [] : [`${listed(names)} ${names.length === 1 ? one : several}`]
}

/** What a full disk has refused without a hint is found only by a comparison. */
const COMPARED: AdvisedStep = {
  do: 'run',
  argv: ['murmur', 'repair', 'now'],
  when: 'late',
}

/** Replicas that missed writes, by the word of the nodes that coordinated these. */
function incomplete(
  record: RingRecord,
  { down, steps }: Away,
  view: GossipView,
  now: number,
): Symptom[] {
  return missedIn(view, now, record).flatMap(({ hostId, from, away }) => {
    const member = memberOf(record, hostId)
    if (member === undefined) return []
    const node = member.name
    const what =
      away > 0
        ? `${node} may lack rows: it was away for ${lasting(away)} in all, the first time ` +
          `${lasting(now - from)} ago, and rows were written meanwhile`
        : `${node} may lack rows: ${lasting(now - from)} ago others took a write that it refused, ` +
          'because the ring was changing'
    const filled: AdvisedStep = {
      do: 'wait',
      for: 'it gets them by itself, and `murmur repair status` counts what is left. Reads at QUORUM are right meanwhile',
    }
    // Nothing comes by itself to a node that is down.
    const advice =
      down.has(hostId) && steps.length > 0 ? advise(...steps) : advise(filled, COMPARED)
    return { code: 'replica.behind', node, hostId, grave: false, what, ...advice }
  })
}

function lasting(millis: number): string {
  const seconds = Math.max(1, Math.round(millis / 1000))
  if (seconds < 120) return `${seconds} s`
  return seconds < 7200 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 3600)} h`
}

/** Keyspaces that keep fewer copies than they were created with, for want of nodes. */
function thin(record: RingRecord): Finding[] {
  const count = (dc: string): number =>
    record.members.filter((member) => member.tokens.length > 0 && (dc === '' || member.dc === dc))
      .length
  return record.keyspaces.flatMap(({ name, replication }) => {
    return copiesOf(replication)
      .filter(([dc, copiesThere]) => count(dc) < copiesThere)
      .map(([dc, copiesThere]) => {
        const where = dc === '' ? '' : ` in ${dc}`
        const nodes = count(dc) === 1 ? 'is 1 node' : `are ${count(dc)} nodes`
        const what = `keyspace ${name} wants ${copiesThere} copies${where}, and there ${nodes}`
        const advice = advise('Start more nodes there; they join by themselves.')
        return { code: 'keyspace.few-nodes', grave: false, what, ...advice }
      })
  })
}

/** Nodes that the cluster gives up by itself before long: none that was stopped in order, or whose rows the others need. */
function fading(record: RingRecord, away: Away, view: GossipView, now: number): Finding[] {
  const { autoReplace, autoReplaceAfter } = settingsIn(record.config)
  if (!autoReplace || away.lacking === 'voters') return []
  // A movement that is about a node brings it in, or has given it up already.
  const moved = record.moves.flatMap(({ nodes, by }) => [...nodes, by])
  const spare = expendable(record, [...away.down], away.down).filter((id) => !moved.includes(id))
  return view.members
    .filter(({ hostId, gone }) => gone === null && spare.includes(hostId))
    .filter(({ hostId, generation }) => !isKept(record, hostId, generation))
    .map(({ name, since }) => {
      const left = Math.max(0, Math.ceil(autoReplaceAfter - (now - since) / 1000))
      return {
        code: 'node.expiring',
        node: name,
        grave: false,
        what: `${name} will be removed in ${left} s, because autoReplace is on`,
        ...advise({ do: 'start', nodes: [name] }, SPARE),
      }
    })
}

function uneven(record: RingRecord): Finding[] {
  const { autoRebalance, rebalanceAbove } = settingsIn(record.config)
  if (record.moves.length > 0 || record.members.length < 2) return []
  const bar = Math.max(rebalanceAbove, DEFAULT_BAR)
  if (imbalanceOf(placed(ringOf(record), allocationOf(record, []))) <= bar) return []
  // A node holds no more than everything, however many tokens it has: then nothing helps.
  const ratio = Math.max(...passOver(record, POLICY_BAR).evened.map(({ before }) => before))
  if (ratio <= bar) return []
  const what = `the fullest node holds ${ratio.toFixed(2)} times the mean of its rack`
  const isSure = autoRebalance && isWorthLevelling(record)
  const pause: AdvisedStep = {
    do: 'wait',
    for: 'the ring is rebalanced by itself once it has not changed for `murmur config get rebalancePause`',
  }
  const rebalance: AdvisedStep = { do: 'run', argv: ['murmur', 'rebalance'] }
  return [{ code: 'ring.uneven', grave: false, what, ...advise(isSure ? pause : rebalance) }]
}

const SPARE: AdvisedStep = {
  do: 'run',
  argv: ['murmur', 'config', 'set', 'autoReplace', 'false'],
  when: 'late',
}
