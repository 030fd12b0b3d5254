/** The types of the events that an agent emits, and their flat JSON form. */
import type { HostId, Identity } from '../../gossip/identity.ts'

/** The severity of an event or message. */
export type LogLevel = 'error' | 'warn' | 'info' | 'debug'

/** The value of an event detail: any JSON value. */
export type Detail =
  | string
  | number
  | boolean
  | null
  | readonly Detail[]
  | { readonly [key: string]: Detail }

/** An event as delivered to logs, the event stream and embedding applications. */
export interface EmittedEvent {
  /** A unique ID of the form RUN-SEQUENCE, in which RUN identifies this run of the agent. */
  readonly id: string
  /** ISO 8601, UTC. */
  readonly time: string
  readonly level: LogLevel
  readonly event: string
  /** The name of the node that the event is about. */
  readonly node: string
  readonly hostId: HostId
  /** The name of the agent that emitted the event. */
  readonly agent: string
  readonly details: Readonly<Record<string, Detail>>
}

/** An event before it gets its ID and time. */
export interface EventPayload {
  readonly level: LogLevel
  readonly event: string
  /** The node that the event is about. Defaults to the emitting agent. */
  readonly about?: Pick<Identity, 'name' | 'hostId'>
  readonly details: Readonly<Record<string, Detail>>
}

/** Returns the event as one flat object, as in a JSON log line. */
export function flattenEvent(entry: EmittedEvent): Readonly<Record<string, Detail>> {
  const { time, level } = entry
  return { time, level, ...getEventFields(entry) }
}

/** Returns the flat fields other than time and level. */
export function getEventFields(entry: EmittedEvent): Readonly<Record<string, Detail>> {
  const { event, node, hostId, agent, id } = entry
  return { event, node, hostId, agent, ...entry.details, id }
}

/** @param types event names, or empty for all. A trailing `*` matches a prefix, as in `member.*` */
export function matchesEventTypes(types: readonly string[], event: string): boolean {
  const matches = (type: string): boolean =>
    type.endsWith('*') ? event.startsWith(type.slice(0, -1)) : type === event
  return types.length === 0 || types.some(matches)
}
