/**
 * Turns a drawn scenario into two applications with the same cluster name. The seed of each is a
 * DNS name that lists all its members, and gives stale answers. New members start together, and
 * then the address of a stopped member passes to the other application.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { FaultStep } from '../../../engine/fault.ts'
import type { PlannedNode, Scenario } from '../../../engine/scenario.ts'

/** By then every member has looked up its seeds a second time, and has reached all of them. */
const EARLIEST_STOP_AT: Millis = 37_000
/** A member trusts a new answer for less than this, and cannot know that it is stale. */
const FIRST_ANSWER_MS: Millis = 6000
/** A leaving member has exited after this time. */
const LEAVE_MS: Millis = 1000
/** Includes the next lookup of every member. */
const OBSERVATION_MS: Millis = 35_000

interface Application {
  readonly nodes: readonly PlannedNode[]
  readonly initial: readonly string[]
  readonly twins: readonly string[]
  readonly spare: string
}

export function makeDnsDeployment(random: Random, scenario: Scenario): Scenario {
  const one = drawApplication(random, 'a')
  const other = drawApplication(random, 'b')
  const stopAt = Math.round(random.between(EARLIEST_STOP_AT, EARLIEST_STOP_AT + 30_000))
  const stopped = random.pick([...one.initial, ...one.twins])
  const isReplaced = random.int(2) === 0
  const kind = random.pick(['crash', 'outage', 'leave'] as const)
  const gap = random.pick([kind === 'leave' ? LEAVE_MS : 1, 3000, 15_000])
  const reuseAt = stopAt + gap + (isReplaced ? FIRST_ANSWER_MS : 0)
  const steps: FaultStep[] = [
    ...drawJointStart(random, one),
    ...drawJointStart(random, other),
    { at: stopAt, fault: { kind, nodes: [stopped] } },
    { at: reuseAt, fault: { kind: 'swap', nodes: [stopped, other.spare] } },
    { at: reuseAt, fault: { kind: 'start', nodes: [other.spare] } },
  ]
  if (isReplaced) steps.push({ at: stopAt + 1, fault: { kind: 'start', nodes: [one.spare] } })
  return {
    ...scenario,
    nodes: [...one.nodes, ...other.nodes],
    links: scenario.links.filter(({ between }) => between === undefined),
    dnsLag: random.pick([0, 5000, 30_000]),
    steps,
    faultPhase: reuseAt + OBSERVATION_MS,
  }
}

function drawApplication(random: Random, prefix: string): Application {
  const initialCount = random.pick([1, 2, 4])
  const gossipOnlyShare = random.pick([0.5, 1, 1])
  const seeds = Array.from({ length: initialCount + 3 }, (_, index) => `${prefix}${index + 1}`)
  const nodes = seeds.map((name, index) => ({
    name,
    dc: 'dc1',
    rack: 'rack1',
    startAt: index < initialCount ? 0 : null,
    seeds,
    ...(random.between(0, 1) < gossipOnlyShare && { gossipOnly: true }),
  }))
  const initial = seeds.slice(0, initialCount)
  return { nodes, initial, twins: seeds.slice(initialCount, -1), spare: `${prefix}${seeds.length}` }
}

/** The new members reach each other before the running ones respond. */
function drawJointStart(random: Random, { initial, twins }: Application): FaultStep[] {
  const at = Math.round(random.between(5000, 25_000))
  return [
    { at, fault: { kind: 'stall', nodes: initial, span: random.pick([10, 50, 300]) } },
    { at, fault: { kind: 'start', nodes: twins } },
  ]
}
