/**
 * The definition of every agent event: its log level, and the details that it carries to logs,
 * streams and applications. Event names and detail fields are public and never change.
 * event-descriptions.ts says what each event means.
 */
import { formatRejection, toApiStep, type AdvisedRejection } from '../../base/text/advice.ts'
import type { LockEvent } from '../../locks/lock-event.ts'
import type { NodeEvent } from '../../node/node.ts'
import { mergeIntoArcs, type ObsoleteRange } from '../../cluster/ring-event.ts'
import type { Accuser } from '../../gossip/event.ts'
import type { Identity } from '../../gossip/identity.ts'
import { formatRange } from '../../ring/range.ts'
import type { EmittedEvent, Detail, LogLevel, EventPayload } from './event-types.ts'

/**
 * The node events that the agent emits as they are. Of the lock events, it emits only its own
 * `lock.lost`.
 */
type ForwardedNodeEvent = Exclude<NodeEvent, LockEvent>

/** An event's log level, and how to extract its details. */
interface EventDefinition<Source> {
  readonly level: LogLevel
  details(source: Source): Readonly<Record<string, Detail>>
}

/**
 * Defines an event that originates in the agent, not in the node. Its details pass through
 * unchanged.
 */
function agentEvent<Details>(level: LogLevel) {
  return { level, details: (source: Details): Details => source }
}

/** Identifies a service instance. `serviceId` is unique per agent. */
type ServiceDetails = Readonly<Record<'service' | 'serviceId' | 'address', string>>

const memberDetails = ({ address, generation }: Identity) => ({ address, generation })

/**
 * Describes a node that suspects another. `hostId` is null if this agent does not know that node.
 */
const suspecterDetails = ({ name, hostId, phi }: Accuser) => ({ name, hostId, phi })

/** `reason` repeats the steps as text, for consumers that ignore `steps`. */
const rejectionDetails = (
  source: AdvisedRejection,
): { readonly reason: string; readonly steps?: readonly Detail[] } => {
  const steps = source.steps?.map((step): Detail => ({ ...toApiStep(step) }))
  return { reason: formatRejection(source), ...(steps && { steps }) }
}

const formatKeyspaceRange = ({
  keyspace,
  range,
}: Pick<ObsoleteRange, 'keyspace' | 'range'>): string => `${keyspace} ${formatRange(range)}`

/** All events, by name. */
export const EVENT_DEFINITIONS = {
  'member.up': {
    level: 'info',
    details: ({ member, incarnation }) => ({ ...memberDetails(member), incarnation }),
  },
  'member.refuted': {
    level: 'info',
    details: ({ member, incarnation }) => ({ ...memberDetails(member), incarnation }),
  },
  'member.suspect': {
    level: 'info',
    details: ({ member, by }) => ({ ...memberDetails(member), by: suspecterDetails(by) }),
  },
  'member.down': {
    level: 'warn',
    details: ({ member, by }) => ({ ...memberDetails(member), by: by.map(suspecterDetails) }),
  },
  'member.refused': {
    level: 'warn',
    details: ({ member, ahead }) => ({ ...memberDetails(member), ahead }),
  },
  'members.full': {
    level: 'warn',
    details: ({ member, membersMax, by }) => ({
      ...memberDetails(member),
      membersMax,
      ...(by !== undefined && { rejectedBy: by }),
    }),
  },
  'member.left': { level: 'info', details: ({ member }) => memberDetails(member) },
  'member.removed': {
    level: 'warn',
    details: ({ member, as }) => ({ ...memberDetails(member), as }),
  },
  'member.facts': {
    level: 'debug',
    details: ({ member, keys }) => ({ ...memberDetails(member), keys }),
  },
  'cut.detected': {
    level: 'warn',
    details: ({ id, members }) => ({
      cut: id,
      members: members.map(({ name, hostId, generation }) => ({ name, hostId, generation })),
    }),
  },

  'ring.founded': {
    level: 'info',
    details: ({ clusterId, members }) => ({ clusterId, members }),
  },
  'ring.changed': {
    level: 'info',
    details: ({
      epoch,
      digest,
      why,
    }): {
      readonly epoch: number
      readonly digest: string
      readonly why: readonly string[]
      /**
       * The IDs of the range movements that the change starts, advances or ends. Absent if there
       * are none.
       */
      readonly moves?: readonly string[]
    } => ({ epoch, digest, why }),
  },
  'ring.configured': { level: 'info', details: ({ epoch, names }) => ({ epoch, names }) },
  'ring.proposed': { level: 'debug', details: ({ epoch, round, why }) => ({ epoch, round, why }) },
  'ring.voted': {
    level: 'debug',
    details: ({ epoch, digest, proposer, vote }) => ({ epoch, digest, proposer, vote }),
  },
  'ring.intended': { level: 'info', details: ({ id, wish }) => ({ intent: id, wish }) },
  'ring.withdrawn': {
    level: 'warn',
    details: (source) => ({ wish: source.wish, code: source.code, ...rejectionDetails(source) }),
  },
  'ring.refused': {
    level: 'error',
    details: (source) => ({ wish: source.wish, ...rejectionDetails(source) }),
  },
  'ring.lost': { level: 'debug', details: ({ epoch, reason }) => ({ epoch, reason }) },
  'ring.frozen': {
    level: 'warn',
    details: ({ epoch, present, needed }) => ({ epoch, present, needed }),
  },
  'ring.thawed': { level: 'info', details: ({ epoch }) => ({ epoch }) },
  'ring.decommissioned': { level: 'info', details: ({ epoch }) => ({ epoch }) },
  'ring.laggards': { level: 'warn', details: ({ epoch, hostIds }) => ({ epoch, hostIds }) },
  'ring.copy': {
    level: 'info',
    details: ({ move, epoch, tasks }) => ({ move, epoch, ranges: tasks.map(formatKeyspaceRange) }),
  },
  'ring.streamed': agentEvent<{
    readonly move: string
    /** The bytes of rows that each node has sent since this agent started. */
    readonly sources: readonly {
      readonly name: string
      readonly hostId: string
      readonly bytes: number
    }[]
  }>('debug'),
  'ring.drop': {
    level: 'debug',
    details: ({ epoch, spares, keyspaces, dropped = [] }) => ({
      epoch,
      ranges: mergeIntoArcs(spares).map(formatKeyspaceRange),
      keyspaces,
      dropped,
    }),
  },
  'ring.muted': { level: 'error', details: ({ reason }) => ({ reason }) },
  'ring.unreadable': { level: 'error', details: ({ epoch, reason }) => ({ epoch, reason }) },
  'ring.outgrown': {
    level: 'error',
    details: ({ epoch, features, understood }) => ({
      epoch,
      features,
      understood,
      reason: 'this agent does not support the feature level of the ring; upgrade it',
    }),
  },
  'ring.served': { level: 'debug', details: ({ epoch }) => ({ epoch }) },
  'ring.recalled': { level: 'debug', details: ({ oldest, records }) => ({ oldest, records }) },
  'ring.conflict': {
    level: 'error',
    details: ({ epoch, own, other, by }) => ({ epoch, own, other, by }),
  },
  'ring.doubted': {
    level: 'warn',
    details: ({ epoch, digest, by, confirmed, needed }) => ({
      epoch,
      digest,
      by,
      confirmed,
      needed,
    }),
  },
  'ring.dissolved': { level: 'warn', details: ({ clusterId, into }) => ({ clusterId, into }) },
  'ring.foreign': { level: 'error', details: ({ clusterId, own, by }) => ({ clusterId, own, by }) },

  'agent.ready': agentEvent<{
    readonly address: string
    readonly api: string
    readonly generation: number
    readonly pid: number
    readonly millis: number
  }>('info'),
  'agent.configured': agentEvent<{ readonly setting: string; readonly value: string }>('info'),
  'agent.stopping': agentEvent<{ readonly how: 'leave' | 'drain' | 'now' }>('info'),
  'agent.stopped': agentEvent<{ readonly how: 'leave' | 'drain' | 'now' }>('info'),
  'operator.acted': agentEvent<{
    readonly by: string
    /** The value of `x-request-id` in the response. */
    readonly requestId: string
    readonly request: string
    readonly wish: string
    readonly status: number
  }>('info'),
  'key.unknown': agentEvent<{ readonly address: string; readonly key: number }>('warn'),
  'address.shut': agentEvent<{ readonly address: string }>('warn'),
  'address.opened': agentEvent<{ readonly address: string }>('info'),
  'log.dropped': agentEvent<{ readonly lines: number }>('warn'),
  'gossip.started': { level: 'info', details: ({ self: { generation } }) => ({ generation }) },
  'self.reborn': { level: 'info', details: ({ self: { generation } }) => ({ generation }) },
  'self.left': { level: 'info', details: ({ drained }) => ({ drained }) },
  'self.banned': { level: 'error', details: ({ as }) => ({ as }) },
  'view.changed': { level: 'info', details: ({ size, joined, gone }) => ({ size, joined, gone }) },
  'name.conflict': { level: 'warn', details: ({ name, hostIds }) => ({ name, hostIds }) },
  'address.conflict': { level: 'warn', details: ({ address, hostIds }) => ({ address, hostIds }) },
  'identity.conflict': {
    level: 'error',
    details: ({ address, generation }) => ({ address, generation }),
  },
  'seed.joined': { level: 'info', details: ({ address }) => ({ address }) },
  'seed.silent': { level: 'warn', details: ({ address, tries }) => ({ address, tries }) },
  'seed.departed': agentEvent<{ readonly seeds: readonly string[]; readonly reason: string }>(
    'warn',
  ),
  'seed.unresolvable': agentEvent<{ readonly seed: string; readonly problem: string }>('warn'),
  'cluster.foreign': {
    level: 'warn',
    details: ({ address, cluster, id, own, ownId }) => ({
      address,
      cluster,
      clusterId: id,
      own,
      ownId,
    }),
  },
  'clock.differs': { level: 'warn', details: ({ ahead }) => ({ ahead }) },
  'clock.agrees': { level: 'info', details: (): Readonly<Record<string, never>> => ({}) },
  'health.changed': { level: 'info', details: ({ score }) => ({ score }) },
  'node.stalled': { level: 'warn', details: ({ millis }) => ({ millis: Math.round(millis) }) },
  'store.failed': { level: 'error', details: ({ key }) => ({ key }) },
  'command.refused': {
    level: 'info',
    details: (source) => ({ command: source.command, ...rejectionDetails(source) }),
  },
  'database.primary': agentEvent<{
    /** The Patroni namespace, or '' for `/`. */
    readonly namespace: string
    readonly database: string
    readonly primary: string
    /** The previous primary, or null for the first. */
    readonly before: string | null
    /** When the new primary took over, in ISO 8601. All agents report the same value. */
    readonly since: string
    /** If the previous primary's session expired, its last renewal in ISO 8601. */
    readonly silentSince: string | null
  }>('warn'),
  'service.up': agentEvent<ServiceDetails>('info'),
  'service.down': agentEvent<
    ServiceDetails & {
      /** `down` if the service's agent is down, and `gone` if it is no longer registered. */
      readonly state: 'starting' | 'failing' | 'draining' | 'down' | 'gone'
      /** The last output of its health check. */
      readonly words: string
      /** True if `words` is the agent's own reason, such as a closed port. */
      readonly isAgentText?: true
    }
  >('warn'),
  'lock.lost': agentEvent<{
    readonly name: string
    readonly token: number
    readonly why: 'silence' | 'anew'
  }>('warn'),
} as const satisfies Readonly<Record<string, EventDefinition<never>>> & {
  readonly [K in ForwardedNodeEvent['kind']]: EventDefinition<
    Extract<ForwardedNodeEvent, { readonly kind: K }>
  >
}

/** The name of an event: `member.down`, `view.changed` and so on. */
export type EventName = keyof typeof EVENT_DEFINITIONS

/** The details of each event, by event name. */
export type EventDetails = {
  readonly [K in EventName]: Readonly<ReturnType<(typeof EVENT_DEFINITIONS)[K]['details']>>
}

/** An event with details typed by its name. Without a type argument, the union of all events. */
export type AgentEvent<Name extends EventName = EventName> = {
  readonly [K in Name]: EmittedEvent & {
    readonly event: K
    readonly details: EventDetails[K]
  }
}[Name]

/** Narrows an event by its name. */
export function isEvent<Name extends EventName>(
  source: EmittedEvent,
  name: Name,
): source is AgentEvent<Name> {
  return source.event === name
}

/** Converts a node event to the payload that the agent emits. */
export function toEventPayload(event: ForwardedNodeEvent): EventPayload {
  const definitions: Readonly<
    Record<ForwardedNodeEvent['kind'], EventDefinition<ForwardedNodeEvent>>
  > = EVENT_DEFINITIONS
  const definition = definitions[event.kind]
  const about = 'member' in event ? event.member : 'self' in event ? event.self : undefined
  const source = { level: definition.level, event: event.kind, details: definition.details(event) }
  return about === undefined ? source : { ...source, about }
}
