/**
 * FROZEN: DO NOT REWORD ANYTHING IN THIS FILE.
 *
 * At feature levels 1 to 4 a ring record stores its reasons as English sentences. Voters recompute
 * each proposed record and compare digests, so these sentences are wire format: changing one
 * character stalls ring changes in a cluster that also runs a released version. The texts that
 * users read are in `reason-text.ts`.
 */
import { findClosestName } from '../../base/closest-name.js'
import type { PlanReason, ReasonCode, ReasonTexts, RecordedReason } from './reason.js'
import { truncateWithEllipsis, type RingRecord } from './record.js'
import { assert } from '../../base/assert.js'

/** The longest sentence, in UTF-16 code units. */
const MAX_SENTENCE_LENGTH = 240

/** The sentence that a record at level 1 to 4 stores for a reason. */
export function encodeLegacyReason(
  record: RingRecord,
  { outcome, reason }: RecordedReason,
): string {
  assert(reason.code !== 'request.superseded', 'only level 5 rejects superseded requests')
  assert(reason.code !== 'ring-voters.changed', 'only level 5 records a change of ring voters')
  assert(!isReweightReason(reason), 'only level 6 changes weights')
  const sentence = outcome === 'done' ? render(reason) : `${outcome}: ${render(reason)}`
  if (sentence.length <= MAX_SENTENCE_LENGTH) return sentence
  return truncateWithEllipsis(record, sentence, MAX_SENTENCE_LENGTH - 3)
}

/** Splits a stored sentence into the outcome and the rest. */
export function decodeLegacyReason(sentence: string): {
  readonly outcome: RecordedReason['outcome']
  readonly text: string
} {
  for (const outcome of ['refused', 'void'] as const)
    if (sentence.startsWith(`${outcome}: `))
      return { outcome, text: sentence.slice(`${outcome}: `.length) }
  return { outcome: 'done', text: sentence }
}

type ReweightCode = Extract<ReasonCode, `reweight.${string}`>

function isReweightReason(reason: PlanReason): reason is PlanReason<ReweightCode> {
  return reason.code.startsWith('reweight.')
}

/** The codes that the planner produces at levels 1 to 4. */
type LegacyCode = Exclude<ReasonCode, ReweightCode | 'request.superseded' | 'ring-voters.changed'>

function render<C extends LegacyCode>(reason: PlanReason<C> & { readonly code: C }): string {
  return TEXTS[reason.code](reason)
}

const TEXTS: ReasonTexts<LegacyCode> = {
  'cluster.bootstrapped': ({ nodes }) =>
    `founded by ${nodes === 1 ? 'one node' : `${nodes} nodes`}`,
  'cluster.recovered': ({ lost }) => `recovered without ${lost.join(', ')}`,

  'join.started': (it) => renderStarted(it, `${it.node} joins with ${it.tokens} tokens`),
  'leave.started': (it) => renderStarted(it, `${it.node} leaves`),
  'remove.started': (it) => renderStarted(it, `${it.nodes.join(', ')} removed`),
  'replace.started': (it) => renderStarted(it, `${it.by} takes the place of ${it.node}`),
  'alter.started': (it) => renderStarted(it, `keyspace ${it.keyspace} from ${it.from} to ${it.to}`),
  'rebalance.started': (it) => renderStarted(it, renderRebalancePass(it)),

  'move.reading-new': (it) => `${renderMove(it)}: the new copies are read`,
  'move.completed': (it) => `${renderMove(it)}: done`,
  'move.reverting': (it) => `${renderMove(it)}: goes back`,
  'move.cancelled': (it) => `${renderMove(it)}: cancelled`,
  'move.not-found': ({ id }) => `there is no movement ${id}`,
  'move.already-reverting': ({ id }) => `the movement ${id} goes back already`,
  'move.irreversible': ({ node }) => `${node} was given up at a recovery`,
  'move.no-quorum': ({ replicas }) =>
    `no majority is left of a range held by ${replicas.join(', ')}`,
  'move.no-replica': ({ keyspace }) => `no node would keep the rows of the keyspace ${keyspace}`,

  'node.not-member': ({ node }) => `${node} is no member`,
  'node.already-member': ({ node }) => `${node} is a member already`,
  'node.already-leaving': ({ node }) => `${node} is leaving already`,
  'node.already-lost': ({ node }) => `${node} was given up already`,
  'node.still-joining': ({ node }) => `${node} is still joining`,
  'node.banned': ({ node, as, epoch }) =>
    `${node} ${as === 'left' ? 'left' : `was ${as}`} at epoch ${epoch}, and its host id is banned for good`,
  'leave.last-node': ({ node }) => `${node} is the last node`,
  'leave.too-few-nodes': (it) => renderShortage(it, 'nodes'),
  'leave.too-few-racks': (it) => renderShortage(it, 'racks'),
  'remove.no-members': () => 'none of them is a member',
  'remove.all-members': () => 'nobody would be left',
  'replace.wrong-state': ({ node, state }) => `${node} is ${state}`,
  'join.datacenter-case': ({ node, dc, existing }) => `${node} is in ${dc}, not ${existing}`,
  'replace.wrong-role': ({ node, by }) => `only one of ${node} and ${by} is a tie-breaker`,
  'replace.wrong-location': ({ node, dc, rack, by, byDc, byRack }) =>
    `${by} is in ${byDc} ${byRack}, ${node} was in ${dc} ${rack}`,

  'rebalance.within-target': ({ imbalance, target }) =>
    `the fullest node holds ${imbalance.toFixed(3)} of its rack's mean: within ${target.toFixed(3)}`,
  'rebalance.no-improvement': () => 'no token moves that were found make the ring more even',
  'rebalance.no-moves': renderRebalancePass,

  'keyspace.created': ({ keyspace, replication }) => `keyspace ${keyspace} with ${replication}`,
  'keyspace.dropped': ({ keyspace }) => `keyspace ${keyspace} dropped`,
  'keyspace.exists': ({ keyspace }) => `the keyspace ${keyspace} exists already`,
  'keyspace.conflict': ({ keyspace, replication }) =>
    `the keyspace ${keyspace} exists with ${replication}`,
  'keyspace.not-found': ({ keyspace }) => `there is no keyspace ${keyspace}`,
  'keyspace.unchanged': ({ keyspace }) => `the keyspace ${keyspace} is kept so already`,
  'keyspace.being-altered': ({ keyspace }) =>
    `the keyspace ${keyspace} is kept so until the change under way has ended`,
  'keyspace.limit': ({ limit }) => `there are ${limit} keyspaces already`,
  'keyspace.unknown-dc': ({ dc }) => `no node is in ${dc}`,

  'setting.changed': ({ setting, from, to }) => `${setting} from ${from} to ${to}`,
  'setting.unchanged': ({ setting, value }) => `${setting} is ${value} already`,
  'setting.invalid': renderInvalidSetting,
  // Released planners do not know such a setting.
  'setting.needs-level': ({ setting }) =>
    renderInvalidSetting({ code: 'setting.invalid', setting, value: '' }),
  'app-setting.set': ({ setting, value }) => `${setting} is set to ${value}`,
  'app-setting.unset': ({ setting }) => `${setting} is unset`,
  'app-setting.unchanged': ({ setting }) => `${setting} is so already`,
  'app-setting.not-set': ({ setting }) => `${setting} is not set`,
  'app-setting.needs-level': ({ setting, required, level }) =>
    `${setting} needs feature level ${required}, and the ring is at ${level}`,
  'app-setting.invalid-name': ({ setting }) => `${JSON.stringify(setting)} is no name of a setting`,
  'app-setting.invalid-value': ({ setting }) => `the value of ${setting} is no text`,
  'app-setting.too-large': ({ setting, bytes, limit }) =>
    `the value of ${setting} has ${bytes} bytes, and ${limit} are the most`,
  'app-setting.total-too-large': ({ setting, bytes, limit }) =>
    `settings of your own would take ${bytes} bytes with ${setting}, and ${limit} are the most`,

  'level.raised': ({ from, to }) => `feature level from ${from} to ${to}`,
  'level.unchanged': ({ level }) => `the feature level is ${level} already`,
  'level.unsupported': ({ node, supported, requested }) =>
    `${node} understands features up to ${supported}, not ${requested}`,
  'level.no-tie-breakers': ({ node, level }) => `${node} has no tokens at feature level ${level}`,
  'level.node-too-old': ({ node, supported, level }) =>
    `${node} understands features up to ${supported}, the cluster uses ${level}`,
  'level.reported': ({ node, supported }) => `${node} understands features up to ${supported}`,
  'level.already-reported': ({ node }) => `${node} said so already`,
  'level.not-member': ({ hostId }) => `there is no member ${hostId}`,

  'ring-voters.replaced': ({ count }) => `${count} seats of the committee given to others`,
  'ring-voters.not-voters': () => 'none of them sits in the committee',
  'lock-voters.chosen': ({ voters }) => `the locks are kept by ${voters.join(', ')}`,
  'lock-voters.changing': ({ voters }) => `the locks go to ${voters.join(', ')}`,
  'lock-voters.changed': ({ voters }) => `the locks go to ${voters.join(', ')}: done`,
  'lock-voters.reset': ({ voters, cause }) =>
    `the locks begin anew with ${voters.join(', ')}: most of those who kept them ${cause === 'removed' ? 'are gone' : 'have old disks'}`,

  'request.too-large': () => 'one request has no room for it',
  'record.list-full': ({ list }) =>
    `the record of the ring has no room for more ${LIST_LABELS.get(list) ?? 'of its nodes and tokens'}`,
  'record.full-for-tokens': ({ nodes, tokens }) =>
    `a ring of ${nodes} nodes with ${tokens} tokens does not fit into its record`,
  'record.full-for-rebalance': ({ nodes, tokens }) =>
    `a rebalance of ${nodes} nodes with ${tokens} tokens does not fit into the record of the ring`,
  'record.full-for-acks': ({ nodes }) =>
    `the record of the ring has no room for the answers of the ${nodes} nodes that take part`,
  'record.full-for-setting': ({ setting }) => `the record of the ring has no room for ${setting}`,
}

const LIST_LABELS = new Map([
  ['config', 'settings'],
  ['banned', 'nodes that left'],
  ['keyspaces', 'keyspaces'],
  ['moves', 'movements'],
])

function renderStarted({ start }: { readonly start: string }, what: string): string {
  if (start === 'immediate') return `${what}; no data had to move`
  return start === 'lock-handover' ? `${what} once its locks are copied` : `${what}: prepared`
}

function renderMove({
  kind,
  nodes,
  by,
  keyspace,
}: Omit<PlanReason<'move.completed'>, 'code'>): string {
  if (kind === 'rebalance') return 'rebalance'
  if (kind === 'alter') return `alter ${keyspace}`
  return `${kind} ${nodes.join(', ')}${by && ` by ${by}`}`
}

function renderRebalancePass({
  moves,
  from,
  to,
  isTargetMet,
}: Omit<PlanReason<'rebalance.no-moves'>, 'code'>): string {
  const reached = isTargetMet ? 'bring' : 'cannot bring more than'
  return `${moves} token moves ${reached} the fullest node from ${from.toFixed(3)} to ${to.toFixed(3)} times its rack's mean`
}

function renderShortage(it: Omit<PlanReason<'leave.too-few-nodes'>, 'code'>, unit: string): string {
  const { keyspace, dc, replicas, left } = it
  return `the keyspace ${keyspace} keeps ${replicas} copies${dc && ` in ${dc}`}, ${left} ${unit} would be left`
}

/** The cluster-wide settings of levels 1 to 4 with their valid values, in the declared order. */
const LEGACY_SETTINGS = new Map([
  ['autoReplace', { valid: 'true or false', isInteger: false }],
  ['autoReplaceAfter', { valid: '300 to 604800 s', isInteger: true }],
  ['autoRebalance', { valid: 'true or false', isInteger: false }],
  ['rebalanceAbove', { valid: '1.01 to 10 of the mean', isInteger: false }],
  ['rebalanceGain', { valid: '0 to 10 of the mean', isInteger: false }],
  ['rebalancePause', { valid: '1 to 604800 s', isInteger: true }],
])

function renderInvalidSetting({ setting, value }: PlanReason<'setting.invalid'>): string {
  const declared = LEGACY_SETTINGS.get(setting)
  if (declared === undefined) {
    const near = findClosestName(setting, [...LEGACY_SETTINGS.keys()])
    return `${setting}: there is no such setting${near === undefined ? '' : `, did you mean ${near}?`}`
  }
  const isFraction = Number.isFinite(Number(value)) && !Number.isInteger(Number(value))
  const whole = declared.isInteger && isFraction ? ', as a whole number' : ''
  return `${setting}: ${JSON.stringify(value)} is not valid, give ${declared.valid}${whole}`
}
