/** Converts the merged history to the JSON of `GET /v1/history`. */
import { formatIsoTime } from '../../../agent/events/iso-time.ts'
import { compareNatural } from '../../../base/text/natural-order.ts'
import type { HistoryResponse } from '../../../client/api/history-schemas.ts'
import type { Disturbances } from '../core/consequences.ts'
import { describeDisturbances, MAX_NAMED_OBSERVERS } from '../core/incident-text.ts'
import type { MergedHistory } from '../core/merge.ts'
import type { NamedNode } from '../core/observation.ts'
import type { TimelineItem } from '../core/timeline.ts'

type Listed<Field extends keyof HistoryResponse> =
  NonNullable<HistoryResponse[Field]> extends (infer T)[] ? T : never

export function toIncidentJson(incident: MergedHistory['incidents'][number]): Listed<'incidents'> {
  const { kind, start, end, cause, text, count, startsAfter, endsLater, quorums } = incident
  return {
    kind,
    start: formatIsoTime(start),
    end: end === Infinity ? null : formatIsoTime(end),
    nodes: listNames(incident.nodes),
    peers: listNames(incident.peers),
    ...(cause !== '' && { cause }),
    text,
    count,
    ...(startsAfter !== undefined && { startsAfter: formatIsoTime(startsAfter) }),
    ...(endsLater === true && { endsLater }),
    uncertain: incident.isTimeUncertain,
    quorums: quorums.map(({ keyspace, level }) => ({ keyspace, level })),
  }
}

export function toBesidesJson(
  each: Disturbances,
  isCut: (kind: 'stalls' | 'suspicions', hostId: string) => boolean,
): Listed<'besides'> {
  const { node, stalls, suspicions } = each
  const cut = { stalls: isCut('stalls', node.hostId), suspicions: isCut('suspicions', node.hostId) }
  const text = describeDisturbances(each, cut)
  return { node: node.name, stalls, suspicions, atLeast: cut.stalls || cut.suspicions, text }
}

export function toItemJson(item: TimelineItem): Listed<'items'> {
  const { hostId, name, first, last, observers, isTimeUncertain, own } = item
  const occurrence = toOccurrenceJson(item)
  return {
    ...occurrence,
    last: last === first ? occurrence.time : formatIsoTime(last),
    node: hostId === '' ? null : name,
    hostId: hostId === '' ? null : hostId,
    agents: observers.length,
    ...(observers.length <= MAX_NAMED_OBSERVERS && {
      observers: observers.toSorted(compareNatural),
    }),
    uncertain: isTimeUncertain,
    own: own.map(toOccurrenceJson),
  }
}

function toOccurrenceJson({ first, event, detail, millis }: TimelineItem) {
  return {
    time: formatIsoTime(first),
    event,
    ...(detail !== '' && { detail }),
    ...(millis !== 0 && { millis }),
  }
}

function listNames(nodes: readonly NamedNode[]): string[] {
  return nodes.map(({ name }) => name).sort(compareNatural)
}
