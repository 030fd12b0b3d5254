/** The schema of an agent's event. Further fields depend on the kind of event. */
import * as v from 'valibot'
import { timestamp } from './common-schemas.ts'
import { described } from './described.ts'

export const event = v.objectWithRest(
  {
    id: described(
      v.optional(v.string()),
      'Pass the last ID that you received to resume after it. The event `gap` has none.',
    ),
    time: described(v.optional(timestamp), 'When the agent emitted the event.'),
    level: described(v.optional(v.string()), '`error`, `warn`, `info` or `debug`.'),
    event: described(
      v.string(),
      'The [type of the event](api.md#event-types), which determines its further fields.',
    ),
    node: described(v.optional(v.string()), 'The name of the node that the event is about.'),
    hostId: described(v.optional(v.string()), "That node's host ID."),
    agent: described(v.optional(v.string()), 'The name of the agent that reports the event.'),
  },
  v.unknown(),
)
