/**
 * Schemas of the faults in scenario files. Editors and docs/scenarios.md show these descriptions.
 */
import * as v from 'valibot'
import { LONG_SPAN_KINDS } from '../swarm/long-spans.ts'
import {
  cores,
  describedVariant,
  name,
  names,
  override,
  rate,
  share,
  signedSpan,
  span,
} from './common-schema.ts'

const disk = v.picklist(['kept', 'lost', 'old', 'found'], 'must be kept, lost, old or found')
const way = v.picklist(['in', 'out', 'both'], 'must be in, out or both')
const storing = v.picklist(['works', 'fails', 'hangs'], 'must be works, fails or hangs')
const banKind = v.picklist(['removed', 'replaced'], 'must be removed or replaced')
const pauseScope = v.picklist(['process', 'sockets'], 'must be process or sockets')
const sides = v.pipe(
  v.array(names, 'must be a list of sides'),
  v.minLength(1, 'must have at least one side'),
)
const text = v.string('must be a string')
const flag = v.boolean('must be true or false')
const directedSpan = { from: names, to: names, span }

const lifecycleFaults = <N extends v.GenericSchema>(nodes: N) =>
  [
    describedVariant('start', 'the nodes start for the first time', { nodes: names }),
    describedVariant('crash', 'the process crashes; its disk is kept', { nodes }),
    describedVariant(
      'outage',
      'the host goes down, so connections time out instead of being refused; its disk is kept',
      { nodes },
    ),
    describedVariant(
      'restart',
      'the nodes (re)start; `disk` is `kept`, `lost`, `old` (restored from an earlier state) ' +
        'or `found` (the lost disk returns)',
      { nodes, disk: v.optional(disk, 'kept') },
    ),
    describedVariant('readdress', 'the nodes get a new address at their next start', { nodes }),
  ] as const

const processFaults = <N extends v.GenericSchema>(nodes: N) =>
  [
    describedVariant('stall', 'the process pauses', { nodes, span }),
    describedVariant(
      'intermittent stall',
      'pauses for `stop` and runs for `run`, repeatedly; `scope` is `process` or `sockets`',
      { nodes, stop: span, run: span, span, scope: v.exactOptional(pauseScope) },
    ),
    describedVariant('slow', 'processing each message takes `perInput`', {
      nodes,
      perInput: span,
      span,
    }),
    describedVariant(
      'cpu contention',
      'the nodes share `cores` CPU cores, such as 0.01, while input queues up. Work costs what ' +
        'it costs an agent, or `step` for every step. Without `span`, this lasts until the run ends',
      { nodes, cores, step: v.exactOptional(span), span: v.exactOptional(span) },
    ),
    describedVariant('clock jump', 'the clock jumps by `jump` milliseconds', {
      nodes,
      jump: signedSpan,
    }),
    describedVariant('drift', 'the clock runs at this rate', { nodes, rate, span }),
  ] as const

const networkFaults = <N extends v.GenericSchema>(nodes: N) =>
  [
    describedVariant('cut', 'all traffic in this direction is dropped', directedSpan),
    describedVariant(
      'flipflop',
      'traffic in this direction is dropped for `on` and passes for `off`, repeatedly',
      {
        ...directedSpan,
        on: span,
        off: span,
      },
    ),
    describedVariant(
      'partition',
      'all traffic between the sides is dropped; unlisted nodes form another side',
      { sides, span },
    ),
    describedVariant(
      'lossy',
      'the nodes lose a fraction of their packets; `way` is `in`, `out` or `both`',
      {
        nodes,
        way: v.optional(way, 'both'),
        share,
        span,
      },
    ),
    describedVariant('link', 'temporarily overrides link properties, selected as in `links`', {
      ...override,
      span,
    }),
    describedVariant('lag', 'adds latency in this direction', { ...directedSpan, by: span }),
    describedVariant(
      'refuse',
      'connections in this direction are refused although the process is alive, as by a ' +
        'firewall or a restarting proxy. `breaks` also closes open connections; `datagrams` ' +
        'also drops datagrams',
      { ...directedSpan, breaks: v.optional(flag, false), datagrams: v.optional(flag, true) },
    ),
    describedVariant(
      'duplicate',
      'a fraction of the stream messages to these nodes is duplicated, up to `late` later',
      { nodes, share, late: span, span },
    ),
  ] as const

const diskFaults = <N extends v.GenericSchema>(nodes: N) =>
  [
    describedVariant('disk', 'the disk `works`, `fails` or `hangs`', { nodes, storing, span }),
    describedVariant(
      'slow disk',
      'disk writes take up to `maxLatency`; a crash loses those that have not completed',
      {
        nodes,
        maxLatency: span,
        span,
      },
    ),
  ] as const

/**
 * Faults available in every kind of scenario, because they are independent of the state machine
 * that a host runs.
 */
const describeDisturbances = <N extends v.GenericSchema>(nodes: N) =>
  [
    ...lifecycleFaults(nodes),
    ...processFaults(nodes),
    ...networkFaults(nodes),
    ...diskFaults(nodes),
  ] as const

export const disturbances = describeDisturbances(names)

const commandSteps = <N extends v.GenericSchema>(nodes: N) =>
  [
    describedVariant('leave', 'an operator makes the nodes leave gossip', { nodes }),
    describedVariant('drain', 'the nodes announce a temporary shutdown, then stop', { nodes }),
    describedVariant('rejoin', 'an operator makes the nodes rejoin after a `leave`', { nodes }),
    describedVariant('ban', '`by` bans `node`, `as: removed` or `replaced`', {
      node: name,
      as: v.optional(banKind, 'removed'),
      by: name,
    }),
    describedVariant('swap', 'the nodes exchange their addresses, and restart', { nodes }),
    describedVariant('publish', 'the node publishes a metadata value', {
      node: name,
      key: text,
      value: text,
    }),
    describedVariant(
      'clock offset',
      'the wall clock is `offset` milliseconds ahead from now on, even after a restart; 0 ' +
        'corrects it',
      { nodes, offset: signedSpan },
    ),
  ] as const

/** The faults of gossip and ring-change scenarios, with this schema for their field `nodes`. */
export const describeFaults = <N extends v.GenericSchema>(nodes: N) =>
  [...describeDisturbances(nodes), ...commandSteps(nodes)] as const

export const faults = describeFaults(names)

/** Used to suggest a correction for a mistyped kind. */
export const FAULT_KIND_NAMES: readonly string[] = faults.map(({ entries }) => entries.kind.literal)

/** See `LongSpan`. */
export const longSpan = v.strictObject({
  kind: v.picklist(LONG_SPAN_KINDS, `must be one of ${LONG_SPAN_KINDS.join(', ')}`),
  nodes: names,
  span,
})
