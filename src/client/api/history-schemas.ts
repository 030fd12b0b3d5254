/**
 * Schemas of the API responses about the cluster's history and its convergence.
 *
 * The keys are JSON fields of the API, so they are frozen.
 */
import * as v from 'valibot'
import { datacenter, hostId, nodeName, ringEpoch } from './common-fields.ts'
import { count, timestamp } from './common-schemas.ts'
import { described } from './described.ts'

export const DEFAULT_PROBE_SECONDS = 10
export const MAX_PROBE_SECONDS = 120

const absentMember = v.looseObject({
  name: nodeName,
  hostId,
  code: described(
    v.string(),
    '`down`, `gossip-only`, `older`, `silent`, `restarted`, `unasked` if the time ran out, or `unread` if it could not read all its files.',
  ),
  why: described(v.string(), 'The reason.'),
})

const occurrenceFields = {
  time: described(timestamp, 'When the first agent recorded it.'),
  event: described(v.string(), 'The [kind of entry](history.md#what-is-kept).'),
  detail: described(
    v.optional(v.string()),
    'A code, `SETTING=VALUE`, or the epoch and reasons of a ring change.',
  ),
  millis: described(
    v.optional(v.number()),
    'How long a stall, a silence or a wait had lasted, or the size of a clock step.',
  ),
}

const item = v.looseObject({
  ...occurrenceFields,
  last: described(timestamp, 'When the last agent recorded it.'),
  node: described(v.nullable(v.string()), 'The node that it is about. Null for the whole ring.'),
  hostId: described(v.nullable(v.string()), "That node's host ID."),
  agents: described(count, 'How many agents recorded it.'),
  observers: described(v.optional(v.array(v.string())), 'Their names, if they are at most three.'),
  uncertain: described(
    v.boolean(),
    "Whether the times may be wrong, because the agent's clock has been set since, or is off.",
  ),
  own: described(
    v.array(v.looseObject(occurrenceFields)),
    "For a verdict on a node: the node's own stall, stop or start at that time.",
  ),
})

const incident = v.looseObject({
  kind: described(v.string(), 'The [kind of incident](history.md#incidents).'),
  start: described(timestamp, 'When it began.'),
  end: described(v.nullable(timestamp), 'When it ended. Null if it is open.'),
  nodes: described(v.array(v.string()), 'The names of the nodes to which it happened.'),
  peers: described(v.array(v.string()), 'Those on the other side of a fault of the network.'),
  cause: described(v.optional(v.string()), 'A code, which depends on the kind.'),
  text: described(v.string(), 'The same as a sentence.'),
  count: described(count, 'How often it happened between `start` and `end`.'),
  startsAfter: described(
    v.optional(timestamp),
    'Set if no agent saw it begin. It then began between this time and `start`.',
  ),
  endsLater: described(
    v.optional(v.boolean()),
    'Set if its end is not known. It then lasted at least until `end`.',
  ),
  uncertain: described(v.boolean(), 'Whether the times may be wrong, as for an item.'),
  quorums: described(
    v.array(
      v.looseObject({
        keyspace: described(v.nullable(v.string()), 'Null for the ring voters.'),
        level: described(v.string(), '`QUORUM` or `LOCAL_QUORUM`.'),
      }),
    ),
    'The quorums that some agent lacked because of it.',
  ),
})

const disturbances = v.looseObject({
  node: nodeName,
  stalls: described(count, 'How often it stalled.'),
  suspicions: described(count, 'How often it was suspected.'),
  atLeast: described(v.boolean(), 'Whether a limit or a hole may have lowered these counts.'),
  text: described(v.string(), 'The same as a sentence.'),
})

const longestMs = described(
  v.nullable(v.number()),
  'The longest stall or suspicion that was left out. Null for other kinds, which lose their oldest.',
)

/** An agent of 0.14.0 sends none of the optional fields. */
const gapFields = {
  complete: described(
    v.optional(v.boolean()),
    'False if `missing`, `late`, `holes`, `cut` or `omitted` says that entries may be absent.',
  ),
  omitted: described(count, 'How many items exceeded the 10,000 that are listed.'),
  omittedKinds: described(
    v.optional(
      v.array(
        v.looseObject({
          event: described(v.string(), 'The kind of entry.'),
          count: described(count, 'How many were left out.'),
          longestMs,
        }),
      ),
    ),
    'Those items, by kind.',
  ),
  missing: described(v.array(absentMember), 'The members whose history was not read, or not all.'),
  late: described(
    v.array(
      v.looseObject({
        name: nodeName,
        hostId,
        time: described(timestamp, 'Since when it is complete.'),
      }),
    ),
    'The agents whose history begins after `since`.',
  ),
  holes: described(
    v.optional(
      v.array(
        v.looseObject({
          name: nodeName,
          hostId,
          from: described(timestamp, 'The start of the hole, within the range.'),
          to: described(timestamp, 'Its end.'),
        }),
      ),
    ),
    'The times of which an agent could not write its entries, or has corrupt ones.',
  ),
  cut: described(
    v.array(
      v.looseObject({
        name: nodeName,
        hostId,
        time: described(timestamp, 'The time of the latest entry that was left out.'),
        kinds: described(
          v.optional(
            v.array(
              v.looseObject({
                kind: described(v.string(), 'Its file in `history/`, such as `stalls`.'),
                longestMs,
              }),
            ),
          ),
          'What was left out, if the agent says so.',
        ),
      }),
    ),
    'The agents that had more entries than their files or their share of the response hold.',
  ),
}

const history = v.looseObject({
  since: described(timestamp, 'The start of the range.'),
  until: described(timestamp, 'Its end.'),
  agents: described(count, 'How many agents answered.'),
  incidents: described(
    v.optional(v.array(incident)),
    'What happened, oldest first. Absent with `only`, and from an agent of 0.14.0.',
  ),
  besides: described(
    v.optional(v.array(disturbances)),
    'For each node, the stalls and suspicions that caused no down.',
  ),
  items: described(v.array(item), "The entries, oldest first, on the responding agent's clock."),
  ...gapFields,
})

const measurement = v.looseObject({
  name: nodeName,
  hostId,
  dc: datacenter,
  millis: described(
    v.nullable(v.number()),
    'When it got the probe. Null if it did not, or with `why` if that is unknown.',
  ),
  uncertainty: described(
    v.nullable(v.number()),
    'The most by which `millis` can be wrong: half the round trip of the report.',
  ),
  differs: described(
    v.array(v.picklist(['members', 'ring'])),
    'In what it still differed from the responding agent at the end.',
  ),
  epoch: ringEpoch,
  members: described(
    v.nullable(count),
    'How many agents it takes for running, apart from application hosts.',
  ),
  why: described(v.optional(v.string()), 'Set if it is up, but could not be asked.'),
})

const convergence = v.looseObject({
  origin: described(v.string(), 'The name of the agent that published the probe.'),
  converged: described(
    v.nullable(v.boolean()),
    'Whether all `members` got the probe, none differs, and `agreeing` is a majority of `total`. Null if this agent is that majority, and measured no other.',
  ),
  agreeing: described(v.optional(count), 'How many of `total` agree, with the responding agent.'),
  total: described(
    v.optional(count),
    "The ring's members, or without a ring the known agents, apart from application hosts.",
  ),
  medianMs: described(v.nullable(v.number()), 'When half of them had the probe, if they did.'),
  slowestMs: described(v.nullable(v.number()), 'When all of them had it, if they did.'),
  epoch: ringEpoch,
  memberCount: described(count, 'The `members` of the responding agent.'),
  members: described(v.array(measurement), 'The other agents, fastest first.'),
  unmeasured: described(v.array(absentMember), 'The members that cannot report.'),
})

export type HistoryResponse = v.InferOutput<typeof history>
export type ConvergenceResponse = v.InferOutput<typeof convergence>

export const historySchemas = { history, convergence }
