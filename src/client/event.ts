/** The schema of an agent's event. Further fields depend on the kind of event. */
import * as v from 'valibot'
import { timestamp } from './common-schemas.js'

export const event = v.objectWithRest(
  {
    /**
     * RUN-NUMBER. A client passes the last ID that it received to resume after it. A `gap` event
     * has none.
     */
    id: v.optional(v.string()),
    time: v.optional(timestamp),
    level: v.optional(v.string()),
    event: v.string(),
    /** The node that the event is about. */
    node: v.optional(v.string()),
    hostId: v.optional(v.string()),
    /** The agent that emitted the event. */
    agent: v.optional(v.string()),
  },
  v.unknown(),
)
