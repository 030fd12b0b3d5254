/**
 * Schemas of the faults in scenario files. Editors and docs/scenarios.md show these descriptions.
 */
import * as v from 'valibot'
import { kindOf, name, names, override, rate, share, span, whole } from './common-shape.js'

const disk = v.picklist(['kept', 'lost', 'old', 'found'], 'must be kept, lost, old or found')
const way = v.picklist(['in', 'out', 'both'], 'must be in, out or both')
const storing = v.picklist(['works', 'fails', 'hangs'], 'must be works, fails or hangs')
const gone = v.picklist(['removed', 'replaced'], 'must be removed or replaced')
const what = v.picklist(['process', 'sockets'], 'must be process or sockets')
const sides = v.pipe(
  v.array(names, 'must be a list of sides'),
  v.minLength(1, 'must have at least one side'),
)
const text = v.string('must be a string')
const yes = v.boolean('must be true or false')
const nodes = names
const ends = { from: names, to: names, span }

const lives = [
  kindOf('start', 'the nodes start for the first time', { nodes }),
  kindOf('crash', 'the process crashes; its disk is kept', { nodes }),
  kindOf(
    'outage',
    'the host goes down, so connections time out instead of being refused; its disk is kept',
    { nodes },
  ),
  kindOf(
    'restart',
    'the nodes (re)start; `disk` is `kept`, `lost`, `old` (restored from an earlier state) ' +
      'or `found` (the lost disk returns)',
    { nodes, disk: v.optional(disk, 'kept') },
  ),
  kindOf('readdress', 'the nodes get a new address at their next start', { nodes }),
] as const

const processes = [
  kindOf('stall', 'the process pauses', { nodes, span }),
  kindOf(
    'blink',
    'pauses for `stop` and runs for `run`, repeatedly; `what` is `process` or `sockets`',
    { nodes, stop: span, run: span, span, what: v.exactOptional(what) },
  ),
  kindOf('slow', 'processing each message takes `perInput`', { nodes, perInput: span, span }),
  kindOf(
    'crowd',
    'the nodes share `cores` CPU cores, and each step occupies one for `step` while input ' +
      'queues up. Without `span`, this lasts until the run ends',
    { nodes, cores: whole(1, 1024), step: span, span: v.exactOptional(span) },
  ),
  kindOf('clock', 'the clock jumps by `jump` milliseconds', {
    nodes,
    jump: v.number('must be a number'),
  }),
  kindOf('drift', 'the clock runs at this rate', { nodes, rate, span }),
] as const

const network = [
  kindOf('cut', 'all traffic in this direction is dropped', ends),
  kindOf(
    'flipflop',
    'traffic in this direction is dropped for `on` and passes for `off`, repeatedly',
    {
      ...ends,
      on: span,
      off: span,
    },
  ),
  kindOf(
    'partition',
    'all traffic between the sides is dropped; unlisted nodes form another side',
    { sides, span },
  ),
  kindOf('lossy', 'the nodes lose a fraction of their packets; `way` is `in`, `out` or `both`', {
    nodes,
    way: v.optional(way, 'both'),
    share,
    span,
  }),
  kindOf('link', 'temporarily overrides link properties, selected as in `links`', {
    ...override,
    span,
  }),
  kindOf('lag', 'adds latency in this direction', { ...ends, by: span }),
  kindOf(
    'refuse',
    'connections in this direction are refused although the process is alive, as by a ' +
      'firewall or a restarting proxy. `breaks` also closes open connections; `datagrams` ' +
      'also drops datagrams',
    { ...ends, breaks: v.optional(yes, false), datagrams: v.optional(yes, true) },
  ),
  kindOf(
    'echo',
    'a fraction of the stream messages to these nodes is duplicated, up to `late` later',
    { nodes, share, late: span, span },
  ),
] as const

const disks = [
  kindOf('disk', 'the disk `works`, `fails` or `hangs`', { nodes, storing, span }),
  kindOf('writes', 'disk writes take up to `most`; a crash loses those that have not completed', {
    nodes,
    most: span,
    span,
  }),
] as const

/**
 * Faults available in every kind of scenario, because they are independent of the state machine
 * that a host runs.
 */
export const disturbances = [...lives, ...processes, ...network, ...disks] as const

const orders = [
  kindOf('leave', 'an operator makes the nodes leave gossip', { nodes }),
  kindOf('drain', 'the nodes announce a temporary shutdown, then stop', { nodes }),
  kindOf('rejoin', 'an operator makes the nodes rejoin after a `leave`', { nodes }),
  kindOf('ban', '`by` bans `node`, `as: removed` or `replaced`', {
    node: name,
    as: v.optional(gone, 'removed'),
    by: name,
  }),
  kindOf('publish', 'the node publishes a metadata value', { node: name, key: text, value: text }),
  kindOf(
    'wall',
    'the wall clock is `off` milliseconds ahead from now on, even after a restart; 0 ' +
      'corrects it',
    { nodes, off: v.number('must be a number') },
  ),
] as const

/** The faults of gossip and ring-change scenarios. */
export const faults = [...disturbances, ...orders] as const

/** Used to suggest a correction for a mistyped kind. */
export const KINDS: readonly string[] = faults.map(({ entries }) => entries.kind.literal)
