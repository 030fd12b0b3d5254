/** Prints random histories of this checkout's planner at its highest feature level. See README.md. */
import { assertDefined } from '../../src/base/assert.ts'
import { encodeToBytes } from '../../src/base/wire/codec.ts'
import { Random } from '../../src/base/random.ts'
import { createVoterRollback } from '../../src/cluster/changes/requests/cancel-requests.ts'
import {
  NO_AUTHOR,
  getRemovedHosts,
  createChangeRequest,
  type ChangeRequest,
  type JoiningNode,
  type RingChange,
} from '../../src/cluster/change-request.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { createVoterPostponement } from '../../src/cluster/plan/join-retry.ts'
import { LOCK_VOTERS_STAMP } from '../../src/cluster/plan/lock-voters.ts'
import { PlannerInputs, computePlan, withDownMembers } from '../../src/cluster/plan/plan.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import type { RingRecord } from '../../src/cluster/record/record.ts'
import { networkTopologyStrategy, simpleStrategy } from '../../src/ring/replication.ts'
import { createAllAcks, hostIdFor, createJoiningNode } from '../cluster/fixture.ts'
import { toHex, type PlannerCall, type PlannerHistory, type PlannerStep } from './fixtures.ts'
import { replayCall } from './planner-replay.ts'

const HISTORIES = 67
const STEPS_PER_HISTORY = 70
const MAX_INPUT_BYTES = 65_536
/** In thousandths. The first is out of range. */
const WEIGHTS = [0, 250, 750, 1000, 1500, 4000]
const SETTINGS = [
  ['autoReplace', 'true'],
  ['autoReplace', 'perhaps'],
  ['autoReplaceAfter', '7200'],
  ['autoReplaceAfter', ''],
  ['autoReplaceAfter', '-1'],
  ['batchWindow', '500'],
  ['balanceKeyspace', 'shop'],
  ['balanceKeyspace', 'logs'],
  ['balanceKeyspace', ''],
  ['rebalanceTarget', '1.02'],
  ['rebalanceTarget', '0.5'],
  ['noSuchSetting', '1'],
  ['app.schema', '7'],
  ['app.schema', ''],
  ['app.long', '😀'.repeat(150)],
  ['app.long', `x${'😀'.repeat(150)}`],
] as const

/**
 * A request, an online recovery, several requests at once, the cancellation of one node's part of a
 * batch, the end of a handover of the lock voters alone, the voters' request to replace a dead lock
 * voter, a step in which all nodes have applied the record but none has streamed, or one in which all
 * acknowledge and none requests. The nodes in `down` went down after they had acknowledged.
 */
type OpeningStep =
  | RingChange
  | { readonly kind: 'recover'; readonly lost: readonly string[] }
  | { readonly kind: 'together'; readonly changes: readonly RingChange[] }
  | { readonly kind: 'withdraw'; readonly name: string }
  | { readonly kind: 'handOver' }
  | { readonly kind: 'apply' }
  | { readonly kind: 'replaceLockVoter'; readonly name: string }
  | { readonly kind: 'acknowledge'; readonly down?: readonly string[] }

/** Takes a movement through its three stages. */
const COMPLETION = Array<OpeningStep>(3).fill({ kind: 'acknowledge' })
const FLOOR = 1_790_000_000_000
const DC2_MEMBERS = ['n2', 'n4', 'n6'].map(hostIdFor)

function completeWhileDown(...down: readonly string[]): OpeningStep[] {
  return COMPLETION.map(() => ({ kind: 'acknowledge', down }))
}

/** The second request finds the ring at its target, or as close to it as a rebalance gets. */
function rebalanceTwice(bar: number): OpeningStep[] {
  return [{ kind: 'rebalance', bar }, ...COMPLETION, { kind: 'rebalance', bar }]
}

/** @param joiners each has the form `NAME@DC/RACK` */
function requestTogether(
  joiners: readonly string[],
  leavers: readonly string[],
  tokens: number,
): OpeningStep {
  const joins = joiners.map((name): RingChange => ({
    kind: 'join',
    who: createJoiningNode(name, tokens, MAX_FEATURE_LEVEL),
  }))
  const leaves = leavers.map((name): RingChange => ({
    kind: 'leave',
    hostId: hostIdFor(name),
    force: false,
  }))
  return { kind: 'together', changes: [...joins, ...leaves] }
}

function joinTogether(...names: readonly string[]): OpeningStep[] {
  return [requestTogether(names, [], 8), ...COMPLETION]
}

/** @param successor has the form `NAME@DC/RACK` */
function exchange(name: string, successor: string, tokens = 4): RingChange {
  const to = createJoiningNode(successor, tokens, MAX_FEATURE_LEVEL)
  return { kind: 'leave', hostId: hostIdFor(name), force: false, to }
}

/** Starts to exchange two of the three members of dc1, and then cancels the part of one node. */
function withdrawFromExchange(name: string): OpeningStep[] {
  return [
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 3 }) },
    requestTogether(['n91@dc1/a', 'n92@dc1/a'], ['n1', 'n3'], 4),
    { kind: 'withdraw', name },
    ...COMPLETION,
    ...COMPLETION,
  ]
}

/** Requests joins, a decommission and a removal at once. */
function removeBesideJoin(...joiners: readonly string[]): OpeningStep[] {
  const changes: RingChange[] = [
    ...joiners.map((name): RingChange => ({
      kind: 'join',
      who: createJoiningNode(name, 4, MAX_FEATURE_LEVEL),
    })),
    { kind: 'leave', hostId: hostIdFor('n3'), force: false },
    { kind: 'remove', hostIds: [hostIdFor('n2')], loseData: false },
  ]
  return [
    { kind: 'create', name: 'shop', replication: simpleStrategy(3) },
    { kind: 'together', changes },
    ...COMPLETION,
    ...COMPLETION,
  ]
}

function removeAndDecommission(name: string): OpeningStep {
  const hostId = hostIdFor(name)
  const changes: RingChange[] = [
    { kind: 'remove', hostIds: [hostId], loseData: false },
    { kind: 'leave', hostId, force: false },
  ]
  return { kind: 'together', changes }
}

/** The lock voter n1 dies in an exchange of other members, whose joining nodes serve reads. */
function loseLockVoterInExchange(...leavers: readonly string[]): OpeningStep[] {
  const joiners = leavers.map((name) => `${name}0@dc1/a`)
  return [
    { kind: 'create', name: 'shop', replication: simpleStrategy(3) },
    requestTogether(joiners, leavers, 4),
    { kind: 'acknowledge' },
    { kind: 'handOver' },
    { kind: 'replaceLockVoter', name: 'n1' },
    ...completeWhileDown('n1'),
    ...COMPLETION,
  ]
}

/**
 * The first steps of some histories, by seed. They reach rules that random requests rarely do.
 */
const OPENINGS: Readonly<Record<number, readonly OpeningStep[]>> = {
  1: [
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 3, dc2: 3 }) },
    { kind: 'alter', name: 'shop', replication: simpleStrategy(6) },
  ],
  3: [
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc2: 1 }) },
    { kind: 'alter', name: 'shop', replication: networkTopologyStrategy({ dc1: 0 }) },
  ],
  5: [
    { kind: 'create', name: 'logs', replication: simpleStrategy(3) },
    { kind: 'remove', hostIds: [hostIdFor('n2')], loseData: false },
    { kind: 'create', name: 'shop', replication: simpleStrategy(1) },
  ],
  7: [
    { kind: 'join', who: createJoiningNode('n99', 4, MAX_FEATURE_LEVEL) },
    { kind: 'remove', hostIds: [hostIdFor('n99')], loseData: false },
  ],
  9: [
    { kind: 'create', name: 'shop', replication: simpleStrategy(3) },
    { kind: 'join', who: createJoiningNode('n99', 150, MAX_FEATURE_LEVEL) },
  ],
  11: [
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 3, dc2: 3 }) },
    {
      kind: 'replace',
      hostId: hostIdFor('n1'),
      by: createJoiningNode('n99@dc1/a', 4, MAX_FEATURE_LEVEL),
      loseData: false,
    },
  ],
  31: [
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 3, dc2: 3 }) },
    { kind: 'create', name: 'logs', replication: networkTopologyStrategy({ dc2: 1 }) },
    { kind: 'remove', hostIds: DC2_MEMBERS, loseData: true, datacenters: ['dc2'] },
    ...COMPLETION,
  ],
  32: [
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 3, dc2: 3 }) },
    { kind: 'remove', hostIds: DC2_MEMBERS, loseData: true },
    ...COMPLETION,
    { kind: 'remove', hostIds: [], loseData: true, datacenters: ['dc2'] },
  ],
  33: [
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 2, dc2: 1 }) },
    { kind: 'reweight', hostId: hostIdFor('n6'), weight: 1500 },
    ...COMPLETION,
    ...rebalanceTwice(1100),
    { kind: 'reweight', hostId: hostIdFor('n6'), weight: 4000 },
  ],
  34: [
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 3, dc2: 1 }) },
    { kind: 'recover', lost: ['n1', 'n6'].map(hostIdFor) },
    { kind: 'remove', hostIds: ['n2', 'n7'].map(hostIdFor), loseData: true, datacenters: ['dc3'] },
    ...COMPLETION,
  ],
  35: [
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 2 }) },
    ...[1050, 1020, 1010, 1005].flatMap(rebalanceTwice),
  ],
  36: [
    {
      kind: 'create',
      name: 'shop',
      replication: networkTopologyStrategy({ dc1: 1, dc2: 1, dc3: 1 }),
    },
    { kind: 'remove', hostIds: [hostIdFor('n5')], loseData: true },
    ...COMPLETION,
    { kind: 'remove', hostIds: [hostIdFor('n4')], loseData: true, datacenters: ['dc2'] },
    ...COMPLETION,
  ],
  37: [
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 3 }) },
    ...['n91@dc1/a', 'n92@dc1/b', 'n93@dc1/c'].flatMap((name) => joinTogether(name)),
    ...joinTogether('n94@dc1/d', 'n95@dc1/a'),
    ...rebalanceTwice(1020),
  ],
  38: [
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 2, dc2: 3 }) },
    ...joinTogether('n91@dc1/a'),
    ...joinTogether(...['a', 'b', 'c', 'd', 'a', 'b'].map((rack, i) => `n${92 + i}@dc2/${rack}`)),
  ],
  39: [
    { kind: 'configure', name: 'balanceKeyspace', value: 'shop' },
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 2 }) },
    { kind: 'create', name: 'logs', replication: networkTopologyStrategy({ dc1: 3, dc2: 2 }) },
    { kind: 'configure', name: 'balanceKeyspace', value: 'shop' },
    ...rebalanceTwice(1020),
    ...joinTogether('n91@dc1/a', 'n92@dc2/a'),
    { kind: 'reweight', hostId: hostIdFor('n1'), weight: 1500 },
    ...COMPLETION,
    { kind: 'drop', name: 'shop' },
    ...rebalanceTwice(1020),
  ],
  40: [
    { kind: 'create', name: 'shop', replication: simpleStrategy(2) },
    { kind: 'create', name: 'logs', replication: networkTopologyStrategy({ dc1: 3 }) },
    { kind: 'configure', name: 'balanceKeyspace', value: 'shop' },
    ...joinTogether('n91@dc1/d'),
    ...rebalanceTwice(1020),
  ],
  41: [
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 3, dc2: 2 }) },
    requestTogether(['n91@dc1/a'], ['n1'], 4),
    ...COMPLETION,
    requestTogether(['n92@dc1/a'], ['n2'], 4),
    ...COMPLETION,
    ...COMPLETION,
  ],
  42: withdrawFromExchange('n91'),
  43: withdrawFromExchange('n1'),
  44: [
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 3 }) },
    requestTogether(['n91@dc1/d', 'n92@dc1/d'], ['n1', 'n2'], 4),
    ...COMPLETION,
    requestTogether(['n93@dc1/b'], ['n3', 'n4', 'n5'], 8),
    ...COMPLETION,
  ],
  45: [
    { kind: 'create', name: 'shop', replication: simpleStrategy(3) },
    requestTogether(['n91@dc1/a', 'n92@dc1/a', 'n93@dc1/a'], ['n1', 'n2', 'n3'], 4),
    ...COMPLETION,
    requestTogether(['n94@dc1/a', 'n95@dc1/a'], ['n91'], 2),
    ...COMPLETION,
  ],
  46: [
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 3, dc2: 2 }) },
    requestTogether(['n91@dc1/a'], ['n1', 'n2', 'n3'], 4),
    { kind: 'remove', hostIds: [hostIdFor('n1')], loseData: false },
    ...COMPLETION,
  ],
  47: [
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 3, dc2: 2 }) },
    exchange('n1', 'n91@dc2/a'),
    exchange('n1', 'n91@dc1/a', 0),
    exchange('n1', 'n91@dc1/a'),
    ...COMPLETION,
    ...COMPLETION,
    { kind: 'together', changes: [exchange('n2', 'n92@dc2/a'), exchange('n3', 'n93@dc1/a', 8)] },
    ...COMPLETION,
    ...COMPLETION,
  ],
  48: [
    { kind: 'create', name: 'shop', replication: simpleStrategy(1) },
    exchange('n1', 'n91@dc1/a', 16),
    ...COMPLETION,
    ...COMPLETION,
    { kind: 'reweight', hostId: hostIdFor('n91'), weight: 250 },
    ...COMPLETION,
    exchange('n91', 'n93@dc1/a'),
    ...COMPLETION,
    ...COMPLETION,
    exchange('n2', 'n92@dc1/a'),
    { kind: 'withdraw', name: 'n92' },
    ...COMPLETION,
  ],
  49: [
    { kind: 'create', name: 'shop', replication: simpleStrategy(3) },
    { kind: 'join', who: createJoiningNode('n91@dc1/a', 4, MAX_FEATURE_LEVEL) },
    { kind: 'leave', hostId: hostIdFor('n1'), force: false },
    ...COMPLETION,
  ],
  50: [
    { kind: 'create', name: 'shop', replication: simpleStrategy(3) },
    exchange('n1', 'n91@dc1/a'),
    ...COMPLETION,
    ...COMPLETION,
  ],
  51: [
    { kind: 'create', name: 'shop', replication: simpleStrategy(3) },
    requestTogether(['n91@dc1/a', 'n92@dc1/a'], ['n1', 'n2'], 4),
    ...COMPLETION,
    ...COMPLETION,
  ],
  52: [
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 3 }) },
    exchange('n1', 'n91@dc1/d'),
    ...COMPLETION,
    ...COMPLETION,
    exchange('n2', 'n92@dc1/b'),
    ...COMPLETION,
  ],
  53: [
    { kind: 'raiseFloor', time: FLOOR },
    { kind: 'raiseFloor', time: FLOOR + 1 },
    ...COMPLETION,
    { kind: 'raiseFloor', time: FLOOR },
    { kind: 'remove', hostIds: ['n1', 'n2', 'n3'].map(hostIdFor), loseData: true },
    ...COMPLETION,
  ],
  54: [
    { kind: 'create', name: 'shop', replication: simpleStrategy(3) },
    exchange('n1', 'n91@dc1/a'),
    ...completeWhileDown('n91'),
    ...COMPLETION,
    ...COMPLETION,
  ],
  55: [
    { kind: 'create', name: 'shop', replication: simpleStrategy(3) },
    { kind: 'leave', hostId: hostIdFor('n6'), force: false },
    ...completeWhileDown('n6'),
    ...completeWhileDown('n6'),
  ],
  56: [
    { kind: 'create', name: 'shop', replication: simpleStrategy(3) },
    requestTogether(['n91@dc1/a', 'n92@dc1/a'], ['n1', 'n2'], 4),
    ...completeWhileDown('n3'),
    { kind: 'remove', hostIds: [hostIdFor('n3')], loseData: false },
    ...COMPLETION,
    ...COMPLETION,
  ],
  57: removeBesideJoin('n91@dc1/a', 'n92@dc1/a', 'n93@dc1/a'),
  58: removeBesideJoin('n91@dc2/a', 'n92@dc1/a'),
  59: loseLockVoterInExchange('n2', 'n3'),
  60: loseLockVoterInExchange('n2'),
  61: [
    { kind: 'create', name: 'shop', replication: simpleStrategy(3) },
    { kind: 'configure', name: 'rebalanceTarget', value: '1.02' },
    { kind: 'configure', name: 'rebalanceTarget', value: '' },
  ],
  62: [
    { kind: 'create', name: 'shop', replication: simpleStrategy(3) },
    { kind: 'leave', hostId: hostIdFor('n5'), force: false },
    ...completeWhileDown('n2', 'n3'),
    ...completeWhileDown('n2', 'n3'),
    ...COMPLETION,
  ],
  63: [
    { kind: 'create', name: 'shop', replication: simpleStrategy(3) },
    ...['n1', 'n2', 'n3'].flatMap((name) => [removeAndDecommission(name), ...COMPLETION]),
  ],
  64: [
    { kind: 'endHolds', above: FLOOR, cutoff: FLOOR + 5 },
    { kind: 'endHolds', above: FLOOR + 9, cutoff: FLOOR + 9 },
    ...COMPLETION,
    { kind: 'endHolds', above: FLOOR, cutoff: FLOOR + 20 },
  ],
  65: ['phiThreshold', 'phiAcceptablePause', 'slowMemberTimeout'].flatMap((name) =>
    ['12', '12.0', '8', '30000', '-1', '', ''].map((value) => ({ kind: 'configure', name, value })),
  ),
  66: [
    { kind: 'create', name: 'shop', replication: simpleStrategy(2) },
    { kind: 'alter', name: 'shop', replication: simpleStrategy(1) },
    { kind: 'apply' },
    ...COMPLETION,
  ],
  67: [
    { kind: 'create', name: 'shop', replication: simpleStrategy(2) },
    { kind: 'leave', hostId: hostIdFor('n2'), force: true },
    { kind: 'apply' },
    ...COMPLETION,
  ],
}

/** Nodes that acknowledge nothing, by seed: a replaced node and most of the other datacenter. */
const SILENT_NODES: Readonly<Record<number, readonly string[]>> = { 11: ['n1', 'n2', 'n4'] }

/**
 * The locations of the initial members of some histories, by seed. The rings up to 30 have a
 * committee, because their three datacenters differ in size or because they are large.
 */
const LAYOUTS: Readonly<Record<number, Readonly<Record<string, number>>>> = {
  25: { 'dc1/a': 5, 'dc2/a': 1, 'dc3/a': 1 },
  26: { 'dc1/a': 6, 'dc2/a': 2, 'dc3/a': 2 },
  27: { 'dc1/a': 7, 'dc2/a': 3, 'dc3/a': 1 },
  28: { 'dc1/a': 4, 'dc2/a': 2, 'dc3/a': 2 },
  29: { 'dc1/a': 20, 'dc2/a': 32 },
  30: { 'dc1/a': 18, 'dc1/b': 18, 'dc1/c': 18 },
  33: { 'dc1/a': 3, 'dc1/b': 2, 'dc1/c': 1, 'dc2/a': 2 },
  34: { 'dc1/a': 5, 'dc2/a': 1, 'dc3/a': 1 },
  35: { 'dc1/a': 7 },
  36: { 'dc1/a': 3, 'dc2/a': 1, 'dc3/a': 1 },
  37: { 'dc1/a': 2, 'dc1/b': 2, 'dc1/c': 2, 'dc1/d': 2 },
  38: { 'dc1/a': 2, 'dc1/b': 2, 'dc1/c': 2 },
  39: { 'dc1/a': 6, 'dc2/a': 3 },
  40: { 'dc1/a': 2, 'dc1/b': 1, 'dc1/c': 1, 'dc1/d': 1 },
  44: { 'dc1/a': 2, 'dc1/b': 2, 'dc1/c': 2 },
  45: { 'dc1/a': 3 },
  48: { 'dc1/a': 3 },
  49: { 'dc1/a': 3 },
  50: { 'dc1/a': 3 },
  51: { 'dc1/a': 3 },
  52: { 'dc1/a': 2, 'dc1/b': 2, 'dc1/c': 2 },
  56: { 'dc1/a': 3 },
  59: { 'dc1/a': 4 },
  60: { 'dc1/a': 3 },
  62: { 'dc1/a': 5 },
  67: { 'dc1/a': 2 },
}

function encodeInputs(inputs: PlannerInputs): string {
  return toHex(encodeToBytes(PlannerInputs, inputs, MAX_INPUT_BYTES))
}

/** Draws valid and invalid requests, so that rejections and their reasons are recorded too. */
class HistoryRecorder {
  private readonly random: Random
  private readonly level: number
  private readonly seed: number
  private nodeCount = 0
  private pending: ChangeRequest[] = []
  private readonly opening: OpeningStep[]

  constructor(level: number, seed: number) {
    this.random = Random.from(seed).fork(`level ${level}`)
    this.level = level
    this.seed = seed
    this.opening = [...(OPENINGS[seed] ?? [])]
  }

  record(): PlannerHistory {
    const founders = this.drawFounders()
    const first = createFirstRecord(founders, 0)
    let current = first
    const steps: PlannerStep[] = []
    while (steps.length < STEPS_PER_HISTORY) {
      const [step, next] = this.drawStep(current)
      steps.push(step)
      current = next ?? current
    }
    return { level: this.level, seed: this.seed, founders, firstDigest: first.digest, steps }
  }

  private drawFounders(): JoiningNode[] {
    const create = (location: string) =>
      createJoiningNode(`n${++this.nodeCount}@${location}`, 4, this.level)
    const layout = LAYOUTS[this.seed]
    if (layout !== undefined)
      return Object.entries(layout).flatMap(([location, length]) =>
        Array.from({ length }, () => create(location)),
      )
    if (this.opening.length > 0)
      return ['dc1/a', 'dc2/a', 'dc1/a', 'dc2/a', 'dc1/a', 'dc2/a'].map(create)
    return Array.from({ length: this.pick([1, 3, 4, 6, 9]) }, () => this.drawNode())
  }

  private drawStep(parent: EncodedRecord): [PlannerStep, EncodedRecord | undefined] {
    const scripted = this.opening.shift()
    if (scripted?.kind === 'recover') return this.call(parent, { lost: scripted.lost })
    if (scripted?.kind === 'acknowledge') return this.planNext(parent, [], [], 1, scripted.down)
    if (scripted?.kind === 'together') return this.planNext(parent, scripted.changes, [], 0)
    if (scripted?.kind === 'withdraw') {
      const parts = parent.record.moves.flatMap(({ batch }) => batch?.parts ?? [])
      const part = parts.find(({ hostId }) => hostId === hostIdFor(scripted.name))
      const move = assertDefined(part, `the part of ${scripted.name}`).id
      return this.planNext(parent, [{ kind: 'cancel', move }], [], 0)
    }
    if (scripted?.kind === 'handOver') {
      const inputs = { ...createAllAcks(parent), requests: [], applied: [] }
      return this.call(parent, { inputs: encodeInputs(inputs) })
    }
    if (scripted?.kind === 'apply') {
      const inputs = { ...createAllAcks(parent), requests: [], streamed: [] }
      return this.call(parent, { inputs: encodeInputs(inputs) })
    }
    if (scripted?.kind === 'replaceLockVoter') {
      const change = { kind: 'replaceVoters', hostIds: [hostIdFor(scripted.name)] } as const
      const request = createChangeRequest(NO_AUTHOR, parent.record.epoch, LOCK_VOTERS_STAMP, change)
      return this.planNext(parent, [], [request], 0, [scripted.name])
    }
    if (scripted !== undefined) return this.planNext(parent, [scripted], [], 0)
    const { record } = parent
    if (this.chance(0.03)) return this.call(parent, this.drawRecovery(record))
    const changes = Array.from({ length: this.pick([0, 1, 1, 2, 4]) }, () =>
      this.drawChange(record),
    )
    const automatic = this.chance(0.2) ? this.drawVoterRequests(record) : []
    return this.planNext(parent, changes, automatic, this.pick([0, 0.7, 1, 1]))
  }

  private drawRecovery(record: RingRecord): PlannerCall {
    const { members } = record
    return this.chance(0.6)
      ? { survivors: members.map(({ hostId }) => hostId).filter(() => this.chance(0.4)) }
      : { lost: this.drawDatacenterMembers(record, this.pick(members).dc) }
  }

  private call(parent: EncodedRecord, call: PlannerCall): [PlannerStep, EncodedRecord | undefined] {
    const next = replayCall(parent, call)
    return [{ ...call, digest: next?.digest ?? null }, next]
  }

  private planNext(
    parent: EncodedRecord,
    changes: readonly RingChange[],
    automatic: readonly ChangeRequest[],
    ackRate: number,
    downNames: readonly string[] = [],
  ): [PlannerStep, EncodedRecord | undefined] {
    const { record } = parent
    const added = changes.map((change) =>
      createChangeRequest(hostIdFor('n1'), record.epoch, this.random.int(1000), change),
    )
    const waiting = this.pending.filter(() => this.chance(0.6))
    const byId = new Map([...waiting, ...added, ...automatic].map((each) => [each.id, each]))
    const intents = [...byId.values()].sort((a, b) => (a.id < b.id ? -1 : 1))
    const { applied, streamed } = createAllAcks(parent)
    // A node that is being removed is dead, and acknowledges nothing.
    const dead = [
      ...intents.flatMap(({ change }) => getRemovedHosts(change)),
      ...(SILENT_NODES[this.seed] ?? []).map(hostIdFor),
    ]
    const acknowledges = (hostId: string) => !dead.includes(hostId) && this.chance(ackRate)
    const acks = {
      requests: intents,
      applied: applied.filter(([hostId]) => acknowledges(hostId)),
      streamed: streamed.filter(([, hostId]) => acknowledges(hostId)),
    }
    const down = [...dead, ...downNames.map(hostIdFor)]
    const inputs = withDownMembers(acks, record, (id) => down.includes(id) || this.chance(0.1))
    const planned = computePlan(parent, inputs)
    this.pending = intents.filter(({ id }) => planned.blocked.some((each) => each.id === id))
    const next = planned.kind === 'next' ? encodeRecord(planned.record) : undefined
    return [
      {
        inputs: encodeInputs(inputs),
        digest: next?.digest ?? null,
      },
      next,
    ]
  }

  private drawNode(): JoiningNode {
    const locations = this.seed % 2 === 0 ? ['dc1/a'] : ['dc1/a', 'dc1/b', 'dc1/c', 'dc2/a']
    const tokens = this.chance(0.01) ? 100 : this.pick([1, 4, 8])
    return createJoiningNode(`n${++this.nodeCount}@${this.pick(locations)}`, tokens, this.level)
  }

  /** Some are tie-breakers, and some misspell their datacenter. */
  private drawJoiningNode(): JoiningNode {
    const node = this.drawNode()
    if (this.chance(0.1)) return { ...node, tokens: 0, dc: this.pick([node.dc, 'dc3']) }
    return this.chance(0.05) ? { ...node, dc: node.dc.toUpperCase() } : node
  }

  /** Draws what the voters request by themselves. An operator may cancel the same movement. */
  private drawVoterRequests({ epoch, moves, locks, committee }: RingRecord): ChangeRequest[] {
    const replace = (voters: readonly string[], stamp: number): ChangeRequest[] => {
      const hostIds = voters.filter(() => this.chance(0.3))
      if (hostIds.length === 0) return []
      return [createChangeRequest(NO_AUTHOR, epoch, stamp, { kind: 'replaceVoters', hostIds })]
    }
    if (moves.length === 0 || this.chance(0.4))
      return [...replace(locks?.voters ?? [], LOCK_VOTERS_STAMP), ...replace(committee, 0)]
    const move = this.pick(moves).id
    const abort = createChangeRequest(hostIdFor('n1'), epoch, 2, { kind: 'cancel', move })
    const rollback = this.pick([createVoterRollback, createVoterPostponement])(move)
    return this.chance(0.3) ? [rollback, abort] : [rollback]
  }

  /** Returns the host IDs of a datacenter, in order. Sometimes one is missing. */
  private drawDatacenterMembers({ members }: RingRecord, datacenter: string): string[] {
    const hostIds = members.flatMap(({ hostId, dc }) => (dc === datacenter ? hostId : []))
    return hostIds.sort().slice(this.chance(0.2) ? 1 : 0)
  }

  private drawDatacenterRemoval(record: RingRecord): RingChange {
    const datacenters = this.pick([['dc2'], ['dc2'], ['dc3'], ['dc2', 'dc3']])
    const hostIds = datacenters.flatMap((dc) => this.drawDatacenterMembers(record, dc)).sort()
    return { kind: 'remove', hostIds, loseData: this.chance(0.7), datacenters }
  }

  private drawChange(record: RingRecord): RingChange {
    const known = [...record.members, ...record.banned.slice(-1)].map((each) => each.hostId)
    const hostId = this.pick(known)
    const hostIds = [...new Set([hostId, this.chance(0.3) ? this.pick(known) : hostId])].sort()
    const name = this.pick(['shop', 'logs'])
    const replicas = this.pick([1, 2, 3, 5])
    const replication = this.pick([
      simpleStrategy(replicas),
      networkTopologyStrategy({ dc1: replicas }),
      networkTopologyStrategy({ dc1: replicas, dc2: 1 }),
      networkTopologyStrategy({ dc2: 1 }),
    ])
    const [setting, value] = this.pick(SETTINGS)
    const cancellable = [...record.moves, ...this.pending, { id: 'unknown' }]
    const features = this.pick([this.level, Math.min(this.level + 1, MAX_FEATURE_LEVEL)])
    const join = (): RingChange => ({ kind: 'join', who: this.drawJoiningNode() })
    const reweight = (): RingChange => ({ kind: 'reweight', hostId, weight: this.pick(WEIGHTS) })
    return this.pick<() => RingChange>([
      join,
      join,
      join,
      () => ({ kind: 'leave', hostId, force: this.chance(0.3) }),
      () => ({ kind: 'leave', hostId, force: this.chance(0.3), to: this.drawJoiningNode() }),
      () => ({ kind: 'remove', hostIds, loseData: this.chance(0.4) }),
      () => this.drawDatacenterRemoval(record),
      () => ({ kind: 'replace', hostId, by: this.drawNode(), loseData: this.chance(0.4) }),
      () => ({ kind: 'rebalance', bar: this.pick([1010, 1100, 2000]) }),
      reweight,
      reweight,
      () => ({ kind: 'cancel', move: this.pick(cancellable).id }),
      () => ({ kind: 'create', name, replication }),
      () => ({ kind: 'create', name, replication }),
      () => ({ kind: 'alter', name, replication }),
      () => ({ kind: 'drop', name }),
      () => ({ kind: 'replaceVoters', hostIds }),
      () => ({ kind: 'configure', name: setting, value }),
      () => ({ kind: 'raiseFloor', time: FLOOR + this.random.int(3) }),
      () => ({ kind: 'upgrade', features }),
      () => ({ kind: 'understand', hostId, features }),
    ])()
  }

  private pick<T>(choices: readonly T[]): T {
    return this.random.pick(choices)
  }

  private chance(probability: number): boolean {
    return this.random.int(1000) < probability * 1000
  }
}

for (let seed = 1; seed <= HISTORIES; seed++)
  console.log(JSON.stringify(new HistoryRecorder(MAX_FEATURE_LEVEL, seed).record()))
