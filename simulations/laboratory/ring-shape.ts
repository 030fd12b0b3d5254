/** The shape of a file with a scenario of ring changes, such as the swarm writes of a failure. */
import * as v from 'valibot'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.js'
import { links, name, names, span, whole } from './common-shape.js'
import { faults, KINDS } from './fault-shape.js'
import { listed } from './scenario-shape.js'

const yes = v.boolean('must be true or false')
const YEAR = 365 * 86_400_000
const copies = whole(1, 16)
const dc = v.exactOptional(name)

const requests = [
  v.strictObject({ kind: v.literal('create'), keyspace: name, copies, dc }),
  v.strictObject({ kind: v.literal('drop keyspace'), keyspace: name }),
  v.strictObject({ kind: v.literal('alter'), keyspace: v.exactOptional(name), copies, dc }),
  v.strictObject({ kind: v.literal('decommission'), node: name, force: v.optional(yes, false) }),
  v.strictObject({ kind: v.literal('remove'), node: name, loseData: v.optional(yes, false) }),
  v.strictObject({ kind: v.literal('rebalance') }),
  v.strictObject({ kind: v.literal('cancel') }),
  v.strictObject({ kind: v.literal('cancel intent') }),
  v.strictObject({ kind: v.literal('cancel join'), node: name }),
  v.strictObject({ kind: v.literal('configure'), name, value: v.string('must be a string') }),
] as const

const REQUESTS = requests.map(({ entries: { kind } }) => kind.literal)

const on = v.picklist(['proposed', 'changed', 'copy'], 'must be proposed, changed or copy')
const what = v.picklist(
  ['crash', 'stall', 'cut off', 'late', 'slow disk', 'lost disk'],
  'must be crash, stall, cut off, late, slow disk or lost disk',
)
/** Further nodes that a trap or a return affects; most affect none. */
const others = v.array(name, 'must be a list of names')
const request = v.variant('kind', requests, `must have a kind: ${REQUESTS.join(', ')}`)

const rowTrouble = [
  v.strictObject({ kind: v.literal('rot'), node: name, oneIn: whole(1, 10_000) }),
  v.strictObject({ kind: v.literal('lose'), node: name, oneIn: whole(1, 10_000) }),
  v.strictObject({ kind: v.literal('recall'), node: name }),
  v.strictObject({ kind: v.literal('full'), nodes: names, span }),
  v.strictObject({ kind: v.literal('hang'), nodes: names, span }),
  v.strictObject({
    kind: v.literal('ahead'),
    nodes: names,
    oneIn: whole(1, 10_000),
    // Not a `span`, which a run bounds: a clock may be years ahead.
    by: v.pipe(v.number('must be a number'), v.minValue(0, 'cannot be negative')),
  }),
] as const

const own = [
  ...rowTrouble,
  v.strictObject({ kind: v.literal('ask'), by: name, request }),
  v.strictObject({ kind: v.literal('ambush'), nodes: names, by: name }),
  v.strictObject({
    kind: v.literal('trap'),
    on,
    wait: span,
    what,
    span,
    to: v.optional(others, []),
  }),
  v.strictObject({
    kind: v.literal('return'),
    node: name,
    late: span,
    to: v.optional(others, []),
    after: span,
    span,
  }),
  v.strictObject({ kind: v.literal('replace'), node: name, by: name }),
  v.strictObject({
    kind: v.literal('settings'),
    node: name,
    rack: v.exactOptional(name),
    replaces: v.exactOptional(name),
  }),
] as const

/** All kinds of steps, for hints where one is mistyped. */
export const ACTS: readonly string[] = [...KINDS, ...own.map(({ entries }) => entries.kind.literal)]

export const ringShape = v.strictObject({
  name: v.optional(name),
  /** How many of the nodes, from the first, found the ring. */
  founders: whole(1, 64),
  nodes: listed,
  links: v.optional(links, []),
  tokens: whole(1, 1024),
  copies,
  load: v.strictObject({
    clients: whole(0, 1000),
    keys: whole(1, 10_000),
    pause: span,
    guards: v.optional(v.boolean(), false),
    deletions: v.exactOptional(whole(1, 1000)),
    atOne: v.exactOptional(v.boolean()),
    batches: v.exactOptional(v.boolean()),
    longKeys: v.exactOptional(v.boolean()),
    isServed: v.exactOptional(v.boolean()),
  }),
  /** The longest that a disk takes to write a row. */
  disk: v.optional(span, 0),
  /** The longest that a disk takes to write the state of a node. */
  writes: v.optional(span, 0),
  /** An engine under the rows that takes only short keys, or so long for each row that it scans. */
  engine: v.exactOptional(
    v.strictObject({
      keyBytes: v.exactOptional(whole(75, 65_536)),
      perRow: v.exactOptional(span),
    }),
  ),
  /** What the ring has been through before. */
  past: v.exactOptional(
    v.strictObject({
      settings: v.exactOptional(whole(0, 4096)),
      death: v.exactOptional(v.strictObject({ node: name, ago: span })),
      moved: v.exactOptional(names),
      shutdown: v.exactOptional(
        v.strictObject({
          how: v.picklist(['drain', 'outage'], 'must be drain or outage'),
          // Not a `span`, which is bounded because it costs time to simulate.
          downtime: whole(0, YEAR),
          staysDown: v.exactOptional(name),
        }),
      ),
    }),
  ),
  features: v.exactOptional(whole(1, MAX_FEATURE_LEVEL)),
  /** No operator intervenes after the faults, and the automatic policies must finish in time. */
  policies: v.exactOptional(
    v.strictObject({
      settings: v.record(v.string(), v.string('must be text'), 'must be a map of settings'),
      joinerTimeout: span,
      ephemeral: v.optional(yes, false),
      within: span,
    }),
  ),
  steps: v.optional(
    v.array(
      v.strictObject({ at: span, act: v.variant('kind', [...faults, ...own]) }),
      'must be a list of steps',
    ),
    [],
  ),
  trouble: span,
  /** The mean time between two rounds of repair that a node begins. */
  repairs: v.exactOptional(span),
  outside: v.exactOptional(span),
  /** A node that stays dead after the trouble, and the time in which all that does not need it must be done. */
  absent: v.exactOptional(v.strictObject({ node: name, within: span })),
  advised: v.exactOptional(yes),
  afterwards: v.exactOptional(v.array(v.variant('kind', rowTrouble), 'must be a list of acts')),
  /** Nodes that run the released program, and when each changes to the present one. */
  released: v.exactOptional(
    v.array(v.strictObject({ name, until: span }), 'must be a list of nodes'),
  ),
})

export type RingShape = v.InferOutput<typeof ringShape>
