/** Words incidents. A sentence has no time of day, so it is the same in every time zone. */
import type { Millis } from '../../../base/machine.ts'
import { formatList } from '../../../base/text/format-list.ts'
import { compareNatural } from '../../../base/text/natural-order.ts'
import { formatSeconds } from '../../../base/text/quantity.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { Disturbances } from './consequences.ts'
import type { Incident, LostQuorum } from './incident.ts'
import type { SurveyedNode, NamedNode } from './observation.ts'

/** More observers than this are not named. */
export const MAX_NAMED_OBSERVERS = 3
const MAX_NAMES_OF_DATACENTER = 4

/** What follows the node's name. */
const EVENT_PHRASES = new Map<string, (detail: string, millis: Millis) => string>([
  ['agent.ready', () => 'started'],
  ['member.left', () => 'left'],
  ['member.removed', (as) => `got ${as}`],
  ['self.banned', (as) => `learned of being ${as}`],
  ['agent.configured', (change) => `set ${change} for this run`],
  [
    'clock.stepped',
    (_, millis) =>
      `had the clock set ${millis < 0 ? 'back' : 'forward'} by ${formatLength(Math.abs(millis))}`,
  ],
  ['store.failed', () => 'failed to write to disk'],
  ['ring.withdrawn', (code) => `withdrew a change request (${code})`],
  ['ring.refused', () => 'could not enter the ring'],
  ['ring.muted', () => 'stopped voting on ring changes'],
  ['ring.conflict', () => 'saw two records for one epoch'],
  ['ring.dissolved', () => 'left the ring for an older one'],
])

/** Returns what follows a node's name, or undefined if the event is no incident by itself. */
export function describeOwnEvent(
  event: string,
  detail: string,
  millis: Millis,
): string | undefined {
  return EVENT_PHRASES.get(event)?.(detail, millis)
}

export class IncidentWording {
  private readonly nodes: ReadonlyMap<HostId, SurveyedNode>
  private readonly datacenters: ReadonlyMap<string | undefined, readonly SurveyedNode[]>

  constructor(nodes: ReadonlyMap<HostId, SurveyedNode>) {
    this.nodes = nodes
    this.datacenters = Map.groupBy(nodes.values(), ({ dc }) => dc)
  }

  describe(incident: Incident): string {
    return [this.describeFault(incident), ...describeQuorums(incident.quorums)].join('; ')
  }

  private describeFault(incident: Incident): string {
    const { kind, cause, detail, millis, count, end } = incident
    const nodes = this.name(incident.nodes)
    const peers = this.name(incident.peers)
    const isOpen = end === Infinity
    const isOne = incident.nodes.length === 1 || nodes.endsWith(')')
    const be = isOpen && count === 1 ? (isOne ? 'is' : 'are') : isOne ? 'was' : 'were'
    const times = count > 1 ? ` ${formatTimes(count)}` : ''
    const can = isOpen ? 'cannot' : 'could not'
    const policy = cause === 'policy' ? ' (a policy asked for it)' : ''
    const describeBoth = (): string =>
      incident.nodes.length + incident.peers.length === 2
        ? `${this.name([...incident.nodes, ...incident.peers], false)} ${can} reach each other`
        : `${nodes} ${can} reach ${peers}`
    switch (kind) {
      case 'down':
        // A node that was started again may be out of reach.
        if (isOpen && count === 1 && cause !== '')
          return `${nodes} ${isOne ? 'has' : 'have'} not been seen since ${describeCause(incident)}`
        return `${nodes} ${be} down${times}${cause && ': '}${describeCause(incident)}`
      case 'cut-off':
        return `${nodes} ${be} cut off${times}`
      case 'unreachable':
        if (hasNodeOnBothSides(incident))
          return `${nodes} ${be} unreachable from some other nodes${times}`
        return (cause === 'mutual' ? describeBoth() : `${peers} lost contact with ${nodes}`) + times
      case 'link':
        return `${describeBoth()} directly${times}`
      case 'wait':
        return `the ${detail.replace(/: |$/, (colon) => `${policy} ${isOpen ? 'waits' : 'waited'}${colon}`)}`.replace(
          /: waits for /,
          ' for ',
        )
      case 'ring':
        return `ring ${detail}${policy}`
      case 'finding':
        return `${nodes} reported ${cause}${times}`
      case 'event':
        return `${nodes} ${describeOwnEvent(cause, detail, millis) ?? cause}${times}`
    }
  }

  /** `n4 and n5`, `west (n4, n5)` or `all 6 agents`. */
  private name(nodes: readonly NamedNode[], mayGroup = true): string {
    if (nodes.length < 2) return nodes[0]?.name ?? ''
    const names = nodes.map(({ name }) => name).sort(compareNatural)
    const [dc, ...others] = new Set(nodes.map(({ hostId }) => this.nodes.get(hostId)?.dc))
    if (!mayGroup) return formatList(names)
    if (nodes.length > 2 && nodes.length === this.nodes.size) return `all ${nodes.length} agents`
    const isDatacenter =
      dc !== undefined && others.length === 0 && this.datacenters.get(dc)?.length === nodes.length
    // A member that this run has never met has no known datacenter, and may belong to this one.
    if (!isDatacenter || this.datacenters.size === 1 || this.datacenters.has(''))
      return formatList(names)
    return `${dc} (${names.length > MAX_NAMES_OF_DATACENTER ? `${names.length} nodes` : names.join(', ')})`
  }
}

/** Nodes that became unreachable together may also have lost each other. */
function hasNodeOnBothSides({ nodes, peers }: Incident): boolean {
  const lost = new Set(nodes.map(({ hostId }) => hostId))
  return peers.some(({ hostId }) => lost.has(hostId))
}

function describeCause({ cause, nodes, count, millis, start, startsAfter }: Incident): string {
  const isOne = nodes.length === 1
  const [it, its] = isOne ? ['it', 'its'] : ['they', 'their']
  const bound =
    startsAfter === undefined ? '' : `, and came up to ${formatLength(start - startsAfter)} earlier`
  switch (cause) {
    case 'stall':
      return `${it} stalled for ${isOne && count === 1 ? '' : 'up to '}${formatLength(millis)}`
    case 'crash':
      return `${its} ${isOne ? 'process' : 'processes'} ended without a stop`
    case 'stop':
      return `${it} ${isOne ? 'was' : 'were'} stopped`
    case 'unrecorded':
      return `the end of ${its} ${isOne ? 'run' : 'runs'} was not recorded${bound}`
    default:
      return ''
  }
}

function describeQuorums(quorums: readonly LostQuorum[]): string[] {
  if (quorums.length === 0) return []
  const getLack = ({ keyspace, level, dc, isAllKeys, isOnlyThere }: LostQuorum): string => {
    const where = isOnlyThere ? ' there' : dc && ` in ${dc}`
    return `had no ${keyspace === null ? 'quorum' : level}${where}${isAllKeys ? '' : ' for some keys'}`
  }
  // A side without its LOCAL_QUORUM is the graver news.
  const isImplied = ({ keyspace, level, isOnlyThere }: LostQuorum): boolean =>
    level === 'QUORUM' &&
    isOnlyThere &&
    quorums.some((it) => it.keyspace === keyspace && it.level !== level && it.isOnlyThere)
  return [
    ...Map.groupBy(
      quorums.filter((it) => !isImplied(it)),
      getLack,
    ),
  ].map(
    ([lack, same]) =>
      `${formatList([...new Set(same.map(({ keyspace }) => keyspace ?? 'the ring voters'))])} ${lack}`,
  )
}

/** @param isCut whether a limit has left out some of them */
export function describeDisturbances(
  each: Disturbances,
  isCut: { stalls: boolean; suspicions: boolean },
): string {
  const { node, stalls, longestStall, suspicions, longestSuspicion, accusers } = each
  const count = (number: number, isLeast: boolean, longest: Millis): string =>
    `${isLeast ? 'at least ' : ''}${formatTimes(number)}, for ${number > 1 ? 'up to ' : ''}${formatLength(longest)}`
  const by = accusers.length <= MAX_NAMED_OBSERVERS ? ` by ${formatList(accusers)}` : ''
  const parts = [
    ...(stalls > 0 ? [`stalled ${count(stalls, isCut.stalls, longestStall)}`] : []),
    ...(suspicions > 0
      ? [`was suspected${by} ${count(suspicions, isCut.suspicions, longestSuspicion)}`]
      : []),
  ]
  return `${node.name} ${parts.join(', and ')}`
}

function formatTimes(count: number): string {
  return count === 1 ? 'once' : `${String(count).replace(/\B(?=(\d{3})+$)/g, ',')} times`
}

function formatLength(millis: Millis): string {
  return millis < 60_000 ? `${(millis / 1000).toFixed(1)} s` : formatSeconds(millis / 1000)
}
