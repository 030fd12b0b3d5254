/**
 * Draws scenarios in which the ring must look after itself: autoReplace, autoRebalance, the
 * cancellation of abandoned joins and the removal of ephemeral members. They have no clients, and
 * no operator intervenes after the faults. Timeouts are at their minimum, to keep the runs short.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { Random } from '../../../../src/base/random.ts'
import { drawTightBalance } from './draw-balance.ts'
import { drawPrelude } from './draw-prelude.ts'
import type { RingAction, RingScenario, RingStep } from '../ring-scenario.ts'

const SECOND: Millis = 1000
const MINUTE: Millis = 60_000
const JOINER_TIMEOUT: Millis = 90 * SECOND
/** Longer than the joiner timeout, so that a live joiner is still streaming when that expires. */
const SLOW_STREAMING: Millis = 3 * MINUTE
/** The time that the policies have after the last fault. */
const POLICY_DEADLINE: Millis = 20 * MINUTE
/** Longer than `autoReplaceAfter`. The victim is then the whole of one of three racks. */
const RACK_OUTAGE: Millis = 7 * MINUTE
/** One seed in this many is a policy scenario. */
const SEEDS_PER_SCENARIO = 12

const INITIAL_MEMBERS = ['n1', 'n2', 'n3', 'n4', 'n5']
/** The only initial member that may stay dead, so that every range keeps a quorum of its replicas. */
const VICTIM = 'n5'

type DrawSteps = (random: Random) => RingStep[]

const DURABLE_FAULTS: readonly DrawSteps[] = [
  () => [],
  drawDeadVictim,
  drawLostDisk,
  drawDeadReplacement,
  drawUnreachableJoiner,
  drawJoinerWithLostDisk,
  drawReplacementOfLiveJoiner,
  drawAbandonedJoinRequest,
]

export function isPolicySeed(random: Random): boolean {
  return random.int(SEEDS_PER_SCENARIO) === 0
}

export function drawPolicies(seed: number): RingScenario {
  const random = Random.from(seed).fork('policies')
  const ephemeral = random.int(8) === 0
  const drawDurable = ephemeral ? undefined : random.pick(DURABLE_FAULTS)
  const losesRack = !ephemeral && random.fork('racks').int(6) === 0
  const drawSteps = losesRack ? drawDeadVictim : (drawDurable ?? drawEphemeralCrashes)
  const steps = drawSteps(random.fork('steps'))
    .map(({ at, action }) => ({ at: Math.round(at), action }))
    .sort((a, b) => a.at - b.at)
  // Without other faults, the victim is the node that does not return from the shutdown.
  const late = steps.length === 0 ? VICTIM : undefined
  const hasPrelude = !ephemeral && (late !== undefined || random.int(3) > 0)
  const tight = drawTightBalance(Random.from(seed).fork('tight balance'))
  const settings = {
    ...(!ephemeral && { autoReplace: 'true', autoReplaceAfter: '300' }),
    ...{ rebalancePause: '20', rebalanceAbove: '1.05', rebalanceGain: '0.01' },
    ...tight?.settings,
  }
  return {
    name: `policies-${seed}`,
    initialSize: INITIAL_MEMBERS.length,
    nodes: [...INITIAL_MEMBERS, 'n6', 'n7'].map((name, i) => {
      const racks = losesRack ? 2 : (tight?.racks ?? 1)
      const rack = losesRack && name === VICTIM ? 'rack3' : `rack${1 + (i % racks)}`
      return { name, dc: 'dc1', rack, startAt: INITIAL_MEMBERS.includes(name) ? 0 : null }
    }),
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    replicationFactor: ephemeral ? random.pick([1, 2, 3]) : 3,
    ...{ tokens: tight?.tokens ?? 4, maxRowLatency: 4, maxWriteLatency: 0 },
    load: { clients: 0, keys: 1, pause: 1000, fencing: false },
    policies: { settings, joinerTimeout: JOINER_TIMEOUT, ephemeral, within: POLICY_DEADLINE },
    ...(hasPrelude && { prelude: drawPrelude(random.fork('prelude'), INITIAL_MEMBERS, late) }),
    steps,
    faultPhase: Math.max(losesRack ? RACK_OUTAGE : SECOND, ...steps.map(endOf)),
  }
}

function drawDeadVictim(): RingStep[] {
  return [{ at: 0, action: crash(VICTIM) }]
}

/** The victim restarts with an empty disk, and must take its own place. */
function drawLostDisk(random: Random): RingStep[] {
  return [
    { at: 0, action: crash(VICTIM) },
    { at: random.between(0, MINUTE), action: { kind: 'restart', nodes: [VICTIM], disk: 'lost' } },
  ]
}

/** The replacement of the victim dies or is stopped while it streams. */
function drawDeadReplacement(random: Random): RingStep[] {
  const at = random.between(10, 30) * SECOND
  const kind = random.pick(['crash', 'drain', 'leave'] as const)
  return [
    { at: 0, action: crash(VICTIM) },
    { at, action: { kind: 'disk hang', nodes: ['n6'], span: MINUTE } },
    { at, action: { kind: 'replace', node: VICTIM, by: 'n6' } },
    { at: at + 30 * SECOND, action: { kind, nodes: ['n6'] } },
    { at: at + 35 * SECOND, action: crash('n6') },
  ]
}

/** One voter cannot see a live joiner, while a second join waits for the first. */
function drawUnreachableJoiner(random: Random): RingStep[] {
  const voter = [random.pick(INITIAL_MEMBERS)]
  const span = SLOW_STREAMING - 30 * SECOND
  const isolation: RingStep[] = [
    { at: 15 * SECOND, action: { kind: 'partition', sides: [voter], span } },
  ]
  const brokenLink: RingStep[] = [
    { at: 0, action: { kind: 'cut', from: voter, to: ['n6'], span } },
    { at: 0, action: { kind: 'cut', from: ['n6'], to: voter, span } },
  ]
  return [
    ...random.pick([isolation, brokenLink]),
    ...joinSlowly('n6'),
    { at: 10 * SECOND, action: start('n7') },
  ]
}

/** A joiner restarts with an empty disk, so its new join waits for its former one. */
function drawJoinerWithLostDisk(random: Random): RingStep[] {
  const at = random.between(20, 40) * SECOND
  return [
    ...joinSlowly('n6', MINUTE),
    { at, action: crash('n6') },
    {
      at: at + random.pick([0, 0, 100, 10_000]),
      action: { kind: 'restart', nodes: ['n6'], disk: 'lost' },
    },
  ]
}

/** A node is started to replace a joiner that only pauses. */
function drawReplacementOfLiveJoiner(random: Random): RingStep[] {
  const at = random.between(20, 40) * SECOND
  return [
    ...joinSlowly('n6', MINUTE),
    { at, action: { kind: 'stall', nodes: ['n6'], span: random.pick([100, 500, 4000]) } },
    { at, action: { kind: 'replace', node: 'n6', by: 'n7' } },
  ]
}

/**
 * A joining node dies while its request is queued behind a decommission, which leaves the ring
 * unbalanced.
 */
function drawAbandonedJoinRequest(random: Random): RingStep[] {
  const request = { kind: 'decommission', node: VICTIM, force: false } as const
  return [
    { at: 0, action: { kind: 'disk hang', nodes: INITIAL_MEMBERS, span: 40 * SECOND } },
    { at: 0, action: { kind: 'request', by: 'n1', request } },
    { at: 5 * SECOND, action: start('n6') },
    { at: random.between(10, 20) * SECOND, action: crash('n6') },
  ]
}

/** One or two ephemeral members are killed, and a new one starts for each. */
function drawEphemeralCrashes(random: Random): RingStep[] {
  const successors = ['n6', 'n7'].slice(random.int(2))
  return successors.flatMap((successor, index) => {
    const at = random.between(0, 20 * SECOND)
    return [
      { at, action: crash(`n${INITIAL_MEMBERS.length - index}`) },
      { at: at + random.between(0, 20 * SECOND), action: start(successor) },
    ]
  })
}

function joinSlowly(name: string, span = SLOW_STREAMING): RingStep[] {
  return [
    { at: 0, action: { kind: 'disk hang', nodes: [name], span } },
    { at: 0, action: start(name) },
  ]
}

function start(name: string): RingAction {
  return { kind: 'start', nodes: [name] }
}

function crash(name: string): RingAction {
  return { kind: 'crash', nodes: [name] }
}

function endOf({ at, action }: RingStep): Millis {
  return at + ('span' in action ? (action.span ?? 0) : 0)
}
