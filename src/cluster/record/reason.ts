/**
 * The reasons that a ring record gives for its changes, as codes with values.
 *
 * Reasons are part of the record, so voters compare them byte for byte. A
 * record stores the code and the values, and `reason-text.ts` renders them at the output, where the
 * wording is free to change. Adding a code or a value changes planner output and needs a new level.
 */
import { tryParseJson } from '../../base/wire/json.ts'
import { truncateText } from '../../base/text/escape-text.ts'
import { utf8Length } from '../../base/utf8.ts'
import { MAX_ENCODED_REASON_BYTES, type RecordedDecision } from './record.ts'

interface ValueTypes {
  string: string
  number: number
  boolean: boolean
  /** Node names. In a record, a long list is cut and ends with an entry such as `+12`. */
  names: readonly string[]
}

/** How a change begins: `streaming`, `immediate` if no data moves, or `lock-handover`. */
const START_VALUES = { start: 'string' } as const
/**
 * A range movement. `by` names the new nodes of a replacement or an exchange, and `keyspace` that of
 * an alter. Otherwise they are empty.
 */
const MOVE_VALUES = { kind: 'string', nodes: 'names', by: 'string', keyspace: 'string' } as const
/**
 * An imbalance is the ownership of the fullest node, as a multiple of its fair share. Below feature
 * level 7, it is a multiple of its rack's mean.
 */
const REBALANCE_VALUES = {
  moves: 'number',
  from: 'number',
  to: 'number',
  isTargetMet: 'boolean',
} as const
/** Weights are multiples of a default node's. */
const REWEIGHT_VALUES = { node: 'string', from: 'number', to: 'number' } as const
/** `dc` is empty for SimpleStrategy. */
const SHORTAGE_VALUES = {
  keyspace: 'string',
  dc: 'string',
  replicas: 'number',
  left: 'number',
} as const

/** The values of each code, in the order in which a record stores them. */
export const REASON_VALUES = {
  'cluster.bootstrapped': { nodes: 'number' },
  'cluster.recovered': { lost: 'names' },

  'join.started': { node: 'string', tokens: 'number', ...START_VALUES },
  'leave.started': { node: 'string', ...START_VALUES },
  'exchange.started': { node: 'string', by: 'string', ...START_VALUES },
  'remove.started': { nodes: 'names', ...START_VALUES },
  'replace.started': { node: 'string', by: 'string', ...START_VALUES },
  'alter.started': { keyspace: 'string', from: 'string', to: 'string', ...START_VALUES },
  'rebalance.started': { ...REBALANCE_VALUES, ...START_VALUES },

  'move.reading-new': MOVE_VALUES,
  'move.completed': MOVE_VALUES,
  'move.reverting': MOVE_VALUES,
  'move.cancelled': MOVE_VALUES,
  'move.not-found': { id: 'string' },
  'move.already-reverting': { id: 'string' },
  'move.irreversible': { node: 'string' },
  'move.no-quorum': { replicas: 'names' },
  'move.no-replica': { keyspace: 'string' },

  'node.not-member': { node: 'string' },
  'node.already-member': { node: 'string' },
  'node.already-leaving': { node: 'string' },
  'node.already-lost': { node: 'string' },
  'node.still-joining': { node: 'string' },
  'node.banned': { node: 'string', as: 'string', epoch: 'number' },
  'leave.while-down': { node: 'string' },
  'leave.last-node': { node: 'string' },
  'leave.too-few-nodes': SHORTAGE_VALUES,
  'leave.too-few-racks': SHORTAGE_VALUES,
  'exchange.needs-level': { required: 'number', level: 'number' },
  'exchange.wrong-datacenter': { node: 'string', dc: 'string', by: 'string', byDc: 'string' },
  'exchange.tie-breaker': { node: 'string' },
  'remove.datacenters-omitted': { datacenters: 'names' },
  'remove.no-members': {},
  'remove.all-members': {},
  'replace.wrong-state': { node: 'string', state: 'string' },
  'join.datacenter-case': { node: 'string', dc: 'string', existing: 'string' },
  'replace.wrong-role': { node: 'string', by: 'string' },
  'replace.wrong-location': {
    node: 'string',
    dc: 'string',
    rack: 'string',
    by: 'string',
    byDc: 'string',
    byRack: 'string',
  },

  'rebalance.within-target': { imbalance: 'number', target: 'number' },
  'rebalance.no-improvement': {},
  'rebalance.no-moves': REBALANCE_VALUES,

  'reweight.started': { ...REWEIGHT_VALUES, isTargetMet: 'boolean', ...START_VALUES },
  'reweight.unchanged': REWEIGHT_VALUES,
  'reweight.out-of-range': REWEIGHT_VALUES,
  'reweight.alone-in-rack': REWEIGHT_VALUES,
  'reweight.no-moves': REWEIGHT_VALUES,
  'reweight.tie-breaker': { node: 'string' },

  'keyspace.created': { keyspace: 'string', replication: 'string' },
  'keyspace.dropped': { keyspace: 'string' },
  'keyspace.exists': { keyspace: 'string' },
  'keyspace.conflict': { keyspace: 'string', replication: 'string' },
  'keyspace.not-found': { keyspace: 'string' },
  'keyspace.unchanged': { keyspace: 'string' },
  'keyspace.being-altered': { keyspace: 'string' },
  'keyspace.limit': { limit: 'number' },
  'keyspace.unknown-dc': { dc: 'string' },

  'setting.changed': { setting: 'string', from: 'string', to: 'string' },
  'setting.unchanged': { setting: 'string', value: 'string' },
  'setting.invalid': { setting: 'string', value: 'string' },
  'setting.needs-level': { setting: 'string', required: 'number', level: 'number' },
  /** `value` is shortened if it is long. */
  'app-setting.set': { setting: 'string', value: 'string' },
  'app-setting.unset': { setting: 'string' },
  'app-setting.unchanged': { setting: 'string' },
  'app-setting.not-set': { setting: 'string' },
  'app-setting.needs-level': { setting: 'string', required: 'number', level: 'number' },
  'app-setting.invalid-name': { setting: 'string' },
  'app-setting.invalid-value': { setting: 'string' },
  'app-setting.too-large': { setting: 'string', bytes: 'number', limit: 'number' },
  'app-setting.total-too-large': { setting: 'string', bytes: 'number', limit: 'number' },

  'level.raised': { from: 'number', to: 'number' },
  'level.unchanged': { level: 'number' },
  'level.unsupported': { node: 'string', supported: 'number', requested: 'number' },
  'level.no-tie-breakers': { node: 'string', level: 'number' },
  'level.node-too-old': { node: 'string', supported: 'number', level: 'number' },
  'level.reported': { node: 'string', supported: 'number' },
  'level.already-reported': { node: 'string' },
  'level.not-member': { hostId: 'string' },

  'ring-voters.changed': { voters: 'names' },
  'ring-voters.replaced': { count: 'number' },
  'ring-voters.not-voters': {},
  'lock-voters.chosen': { voters: 'names' },
  'lock-voters.changing': { voters: 'names' },
  'lock-voters.changed': { voters: 'names' },
  /** `cause` is `removed` or `stale-disks`. */
  'lock-voters.reset': { voters: 'names', cause: 'string' },
  'fencing-floor.raised': {},
  'fencing-floor.holds-ended': {},
  'fencing-floor.unchanged': {},
  'fencing-floor.needs-level': { required: 'number', level: 'number' },

  'request.too-large': {},
  /** `change` is as `formatChangeLabel` gives it; `epoch` is that of the later decision. */
  'request.superseded': { change: 'string', epoch: 'number' },
  /** `list` is a field of the record, such as `keyspaces`. */
  'record.list-full': { list: 'string' },
  'record.full-for-tokens': { nodes: 'number', tokens: 'number' },
  'record.full-for-rebalance': { nodes: 'number', tokens: 'number' },
  'record.full-for-acks': { nodes: 'number' },
  'record.full-for-setting': { setting: 'string' },
} as const satisfies Record<string, Record<string, keyof ValueTypes>>

type ReasonSchema = typeof REASON_VALUES
export type ReasonCode = keyof ReasonSchema

export type ReasonValues<C extends ReasonCode> = {
  readonly [V in keyof ReasonSchema[C]]: ValueTypes[ReasonSchema[C][V] & keyof ValueTypes]
}

export type PlanReason<C extends ReasonCode = ReasonCode> = {
  [K in C]: { readonly code: K } & ReasonValues<K>
}[C]

/** One function per code that renders its values. */
export type ReasonTexts<Codes extends ReasonCode = ReasonCode> = {
  readonly [C in Codes]: (values: PlanReason<C>) => string
}

/** A reason with the outcome of the request or step that it explains. */
export interface RecordedReason {
  readonly outcome: RecordedDecision['outcome']
  readonly reason: PlanReason
}

const MAX_STORED_NAMES = 8
/** Lengths to which strings are cut, tried in turn. The last one always fits. */
const STRING_LENGTHS = [240, 64, 16, 4]

/** Encodes a reason for `RingRecord.why` as a JSON array of outcome, code and values. */
export function encodeReason({ outcome, reason }: RecordedReason): string {
  const valuesByName = new Map<string, unknown>(Object.entries(reason))
  const values = Object.keys(REASON_VALUES[reason.code]).map((name) => valuesByName.get(name))
  let encoded = ''
  for (const length of STRING_LENGTHS) {
    encoded = JSON.stringify([outcome, reason.code, ...values.map((it) => shorten(it, length))])
    if (utf8Length(encoded) <= MAX_ENCODED_REASON_BYTES) break
  }
  return encoded
}

function shorten(value: unknown, length: number): unknown {
  if (typeof value === 'string')
    return value.length <= length ? value : `${truncateText(value, length)}...`
  if (!Array.isArray(value)) return value
  const names = value.slice(0, MAX_STORED_NAMES).map((name) => shorten(name, length))
  return value.length > names.length ? [...names, `+${value.length - names.length}`] : names
}

/** @returns undefined for anything that `encodeReason` of this version does not produce */
export function decodeReason(encoded: string): RecordedReason | undefined {
  const parsed = tryParseJson(encoded)
  const items: readonly unknown[] = Array.isArray(parsed) ? parsed : []
  const [outcome, code, ...values] = items
  if (outcome !== 'done' && outcome !== 'refused' && outcome !== 'void') return undefined
  if (!isReasonCode(code)) return undefined
  const names = Object.keys(REASON_VALUES[code])
  const reason = { code, ...Object.fromEntries(names.map((name, i) => [name, values[i]])) }
  return values.length === names.length && isReason(reason) ? { outcome, reason } : undefined
}

function isReasonCode(code: unknown): code is ReasonCode {
  return typeof code === 'string' && Object.hasOwn(REASON_VALUES, code)
}

function isReason(candidate: { readonly code: ReasonCode }): candidate is PlanReason {
  const values = new Map<string, unknown>(Object.entries(candidate))
  return Object.entries(REASON_VALUES[candidate.code]).every(([name, type]) => {
    const value = values.get(name)
    if (type !== 'names') return typeof value === type
    return Array.isArray(value) && value.every((each) => typeof each === 'string')
  })
}
