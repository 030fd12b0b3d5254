/**
 * Adds faults that occur in production: wrong wall clocks, temporary disk failures, nodes that
 * return during their removal, obsolete removal requests, and data loss. Each kind appears in a
 * fraction of the scenarios and uses its own fork of the seed, so it does not affect the rest of
 * the scenario.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import { majority } from '../../../../src/cluster/record/record.ts'
import type { PlannedNode } from '../../../engine/scenario.ts'
import type { RingScenario, RingStep } from '../ring-scenario.ts'

/** The properties of the scenario for which a fault is drawn. */
interface FaultContext {
  readonly initialNodes: readonly string[]
  /** The nodes that may join later. */
  readonly others: readonly string[]
  readonly faultsEndAt: Millis
  /**
   * Whether one dead node costs a range its quorum, so that removing the node requires `loseData`.
   */
  readonly loseData: boolean
  /** Returns a spare node that can replace the given initial member. */
  readonly findReplacement: (name: string) => string | undefined
}

type DrawFault = (random: Random, context: FaultContext) => RingStep[]

/** Each kind of fault appears in one in this many scenarios. */
const ONE_IN_SCENARIOS = 7

const DAY_MS: Millis = 86_400_000
const YEAR_MS = 365 * DAY_MS
/**
 * Generations more than a year in the future are rejected. The last offset is a clock reset to its
 * factory date.
 */
const CLOCK_OFFSETS_MS: readonly Millis[] = [
  ...[2 * YEAR_MS, 2 * YEAR_MS, 20 * YEAR_MS],
  ...[30 * DAY_MS, DAY_MS / 8, 300_000],
  ...[-DAY_MS / 8, -2 * YEAR_MS, -53.8 * YEAR_MS],
]

const SHORT_FAULTS: readonly (readonly [string, DrawFault])[] = [
  ['wrong clocks', drawWrongClocks],
  ['refusing disks', drawFailingDisks],
]
/** These faults span half a minute, which is too slow to simulate under a heavy client load. */
const LONG_FAULTS: readonly (readonly [string, DrawFault])[] = [
  ['returns', drawReturnDuringRemoval],
  ['stale intents', drawStaleRemoval],
  ['losses', drawDataLoss],
]
const MIN_CLIENT_PAUSE_MS: Millis = 100

/** Adds operational faults to a scenario, and extends its fault phase if necessary. */
export function withOperationalFaults(scenario: RingScenario, random: Random): RingScenario {
  const names = scenario.nodes.map(({ name }) => name)
  const initialNodes = names.slice(0, scenario.initialSize)
  const others = names.slice(scenario.initialSize)
  const findReplacement = (name: string): string | undefined => {
    const old = scenario.nodes.find((node) => node.name === name)
    const isAlike = ({ dc, rack }: PlannedNode): boolean => dc === old?.dc && rack === old.rack
    return scenario.nodes.slice(scenario.initialSize).findLast(isAlike)?.name
  }
  const loseData = scenario.replicationFactor < 3
  const until = scenario.faultPhase
  const context = { initialNodes, others, faultsEndAt: until, loseData, findReplacement }
  const kinds =
    scenario.load.pause < MIN_CLIENT_PAUSE_MS ? SHORT_FAULTS : [...SHORT_FAULTS, ...LONG_FAULTS]
  const added = kinds.flatMap(([kind, draw]) => {
    const forked = random.fork(kind)
    return forked.int(ONE_IN_SCENARIOS) === 0 ? draw(forked, context) : []
  })
  if (added.length === 0) return scenario
  const steps = [...scenario.steps, ...added.map((step) => ({ ...step, at: Math.round(step.at) }))]
  const last = Math.max(...added.map(({ at }) => at))
  const faultsEndAt = Math.max(scenario.faultPhase, Math.round(last) + 1000)
  return { ...scenario, steps: steps.sort((a, b) => a.at - b.at), faultPhase: faultsEndAt }
}

/** Sets wrong wall clocks on a minority of the initial members. */
function drawWrongClocks(
  random: Random,
  { initialNodes, others, faultsEndAt }: FaultContext,
): RingStep[] {
  const maxWrong = Math.max(1, Math.ceil(initialNodes.length / 2) - 1)
  const wrong = random.sample(initialNodes, random.pick([1, maxWrong]))
  const at =
    initialNodes.length > 2 ? random.pick([0, random.between(1, faultsEndAt)]) : faultsEndAt / 3
  const [joiner = ''] = others
  const steps = [...wrong, ...(random.int(4) === 0 ? [joiner] : [])].flatMap((name) => {
    const offset = random.pick(CLOCK_OFFSETS_MS)
    const restart = { kind: 'restart', nodes: [name], disk: 'kept' } as const
    const steps: RingStep[] = [{ at, action: { kind: 'clock offset', nodes: [name], offset } }]
    if (at > 0 && random.int(3) > 0 && name !== joiner) steps.push({ at, action: restart })
    if (random.int(3) > 0) return steps
    const then = at + random.between(2000, 12_000)
    steps.push({ at: then, action: { kind: 'clock offset', nodes: [name], offset: 0 } })
    if (random.int(2) === 0 && name !== joiner) steps.push({ at: then, action: restart })
    return steps
  })
  return steps
}

/**
 * Makes all disk writes fail on some nodes for a while, and sometimes restarts one of them during
 * the failure.
 */
function drawFailingDisks(
  random: Random,
  { initialNodes, others, faultsEndAt }: FaultContext,
): RingStep[] {
  const names = [...initialNodes, ...others.slice(0, 2)]
  return Array.from({ length: 1 + random.int(4) }, (): RingStep[] => {
    const at = random.between(200, faultsEndAt)
    const nodes = random.sample(names, random.pick([1, 1, 2, names.length]))
    const span = random.pick([300, 1500, 5000, 12_000])
    const action = { kind: 'disk', nodes, storing: 'fails', span } as const
    if (random.int(2) === 0) return [{ at, action }]
    const crash = { kind: 'restart', nodes: nodes.slice(0, 1), disk: 'kept' } as const
    return [
      { at, action },
      { at: at + random.between(0, span), action: crash },
    ]
  }).flat()
}

/** A node that is down for long is removed or replaced, and returns just when that is proposed. */
function drawReturnDuringRemoval(
  random: Random,
  { initialNodes, faultsEndAt, loseData, findReplacement }: FaultContext,
): RingStep[] {
  const [node = '', by = '', ...rest] = random.sample(initialNodes, initialNodes.length)
  if (rest.length === 0) return []
  const at = random.between(200, faultsEndAt / 2)
  const requestedAt = at + random.between(5000, 9000)
  const replacement = random.int(4) === 0 ? findReplacement(node) : undefined
  const late = random.pick([20, 20, 60, 200])
  const span = random.pick([0, 1500, 4000])
  const to = random.sample(initialNodes, random.pick([1, initialNodes.length]))
  const after = late * random.pick([1, 2, 3])
  const remove = { kind: 'remove', node, loseData } as const
  const create = { kind: 'create', keyspace: 'late', replicationFactor: 1 } as const
  return [
    { at, action: { kind: 'crash', nodes: [node] } },
    { at: requestedAt, action: { kind: 'late return', node, late, to, after, span } },
    {
      at: requestedAt,
      action:
        replacement === undefined
          ? { kind: 'request', by, request: remove }
          : { kind: 'replace', node, by: replacement },
    },
    // A later change, whose Paxos round may recover the value accepted for the removal.
    {
      at: requestedAt + random.between(4000, 12_000),
      action: { kind: 'request', by, request: create },
    },
  ]
}

/**
 * An operator requests the removal of a node that soon returns, possibly while there is no quorum.
 * If the node fails again later, the stale request must not remove it.
 */
function drawStaleRemoval(
  random: Random,
  { initialNodes, faultsEndAt, loseData }: FaultContext,
): RingStep[] {
  const [by = '', node = '', ...rest] = random.sample(initialNodes, initialNodes.length)
  if (rest.length === 0) return []
  const isFrozen = random.int(3) > 0
  const down = isFrozen ? [node, ...rest.slice(0, majority(initialNodes.length) - 1)] : [node]
  const at = random.between(200, faultsEndAt / 2)
  const requestedAt = at + random.between(2000, isFrozen ? 8000 : 4000)
  const back = requestedAt + random.between(500, isFrozen ? 5000 : 2000)
  const again = back + random.pick([4000, 8000, 16_000])
  const steps: RingStep[] = [
    { at, action: { kind: 'crash', nodes: down } },
    {
      at: requestedAt,
      action: { kind: 'request', by, request: { kind: 'remove', node, loseData } },
    },
    { at: back, action: { kind: 'start', nodes: down } },
    { at: again, action: { kind: 'crash', nodes: [node] } },
    { at: again + random.between(12_000, 20_000), action: { kind: 'start', nodes: [node] } },
  ]
  if (random.int(3) > 0) return steps
  const who = random.pick(initialNodes)
  const cancel = { kind: 'request', by: who, request: { kind: 'cancel intent' } } as const
  return [...steps, { at: random.between(requestedAt, back), action: cancel }]
}

/** A node that some range needs for its quorum dies, and is removed with data loss accepted. */
function drawDataLoss(
  random: Random,
  { initialNodes, faultsEndAt, loseData }: FaultContext,
): RingStep[] {
  const [node = '', by = '', ...rest] = random.sample(initialNodes, initialNodes.length)
  if (!loseData || rest.length === 0 || random.int(3) > 0) return []
  const at = random.between(200, faultsEndAt / 2)
  const requestedAt = at + random.between(4000, 9000)
  const steps: RingStep[] = [
    { at, action: { kind: 'crash', nodes: [node] } },
    {
      at: requestedAt,
      action: { kind: 'request', by, request: { kind: 'remove', node, loseData } },
    },
  ]
  if (random.int(2) === 0) return steps
  return [
    ...steps,
    { at: requestedAt + random.between(0, 9000), action: { kind: 'start', nodes: [node] } },
  ]
}
