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
    'The length of a stall or a suspicion, or the size of a clock step.',
  ),
}

const item = v.looseObject({
  ...occurrenceFields,
  last: described(timestamp, 'When the last agent recorded it.'),
  node: described(v.nullable(v.string()), 'The node that it is about. Null for the whole ring.'),
  hostId: described(v.nullable(v.string()), "That node's host ID."),
  agents: described(count, 'How many agents recorded it.'),
  uncertain: described(
    v.boolean(),
    "Whether the times may be wrong, because the agent's clock has been set since, or is off.",
  ),
  own: described(
    v.array(v.looseObject(occurrenceFields)),
    "For a verdict on a node: the node's own stall, stop or start at that time.",
  ),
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
  items: described(v.array(item), "What happened, oldest first, on the responding agent's clock."),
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
    'Whether all `members` got the probe, none differs, and `agreeing` is a majority of `total`. Null if this agent is that majority, and measured nobody.',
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
