/**
 * Adds faults that occur in production: wrong wall clocks, temporary disk failures, nodes that
 * return during their removal, obsolete removal requests, and data loss. Each kind appears in a
 * fraction of the scenarios and uses its own fork of the seed, so it does not affect the rest of
 * the scenario.
 */
import type { Millis } from '../../src/base/machine.js'
import type { Random } from '../../src/base/random.js'
import { majority } from '../../src/cluster/record/record.js'
import type { PlannedNode } from '../scenario.js'
import type { RingScenario, RingStep } from './ring-scenario.js'

/** The properties of the scenario for which a fault is drawn. */
interface Stage {
  readonly founders: readonly string[]
  /** The nodes that may join later. */
  readonly others: readonly string[]
  readonly trouble: Millis
  /**
   * Whether one dead node costs a range its quorum, so that removing the node requires `loseData`.
   */
  readonly loseData: boolean
  /** Returns a spare node that can replace the given initial member. */
  readonly heirOf: (name: string) => string | undefined
}

type Draw = (random: Random, stage: Stage) => RingStep[]

/** Each kind of fault appears in one in this many scenarios. */
const SHARE = 7

const DAY: Millis = 86_400_000
const YEAR = 365 * DAY
/**
 * Generations more than a year in the future are rejected. The last offset is a clock reset to its
 * factory date.
 */
const OFF: readonly Millis[] = [
  ...[2 * YEAR, 2 * YEAR, 20 * YEAR],
  ...[30 * DAY, DAY / 8, 300_000],
  ...[-DAY / 8, -2 * YEAR, -53.8 * YEAR],
]

const KINDS: readonly (readonly [string, Draw])[] = [
  ['wrong clocks', wrongClocks],
  ['refusing disks', refusingDisks],
]
/** These faults span half a minute, which is too slow to simulate under a heavy client load. */
const STORIES: readonly (readonly [string, Draw])[] = [
  ['returns', returns],
  ['stale intents', staleIntents],
  ['losses', losses],
]
const LEISURE: Millis = 100

/** Adds operational faults to a scenario, and extends its fault phase if necessary. */
export function withField(drawn: RingScenario, random: Random): RingScenario {
  const names = drawn.nodes.map(({ name }) => name)
  const founders = names.slice(0, drawn.founders)
  const others = names.slice(drawn.founders)
  const heirOf = (name: string): string | undefined => {
    const old = drawn.nodes.find((node) => node.name === name)
    const isAlike = ({ dc, rack }: PlannedNode): boolean => dc === old?.dc && rack === old.rack
    return drawn.nodes.slice(drawn.founders).findLast(isAlike)?.name
  }
  const loseData = drawn.copies < 3
  const { trouble: until } = drawn
  const stage = { founders, others, trouble: until, loseData, heirOf }
  const kinds = drawn.load.pause < LEISURE ? KINDS : [...KINDS, ...STORIES]
  const more = kinds.flatMap(([kind, draw]) => {
    const own = random.fork(kind)
    return own.int(SHARE) === 0 ? draw(own, stage) : []
  })
  if (more.length === 0) return drawn
  const steps = [...drawn.steps, ...more.map((step) => ({ ...step, at: Math.round(step.at) }))]
  const last = Math.max(...more.map(({ at }) => at))
  const trouble = Math.max(drawn.trouble, Math.round(last) + 1000)
  return { ...drawn, steps: steps.sort((a, b) => a.at - b.at), trouble }
}

/** Sets wrong wall clocks on a minority of the initial members. */
function wrongClocks(random: Random, { founders, others, trouble }: Stage): RingStep[] {
  const most = Math.max(1, Math.ceil(founders.length / 2) - 1)
  const wrong = random.sample(founders, random.pick([1, most]))
  const at = founders.length > 2 ? random.pick([0, random.between(1, trouble)]) : trouble / 3
  const [newcomer = ''] = others
  const steps = [...wrong, ...(random.int(4) === 0 ? [newcomer] : [])].flatMap((name) => {
    const off = random.pick(OFF)
    const restart = { kind: 'restart', nodes: [name], disk: 'kept' } as const
    const begun: RingStep[] = [{ at, act: { kind: 'wall', nodes: [name], off } }]
    if (at > 0 && random.int(3) > 0 && name !== newcomer) begun.push({ at, act: restart })
    if (random.int(3) > 0) return begun
    const then = at + random.between(2000, 12_000)
    begun.push({ at: then, act: { kind: 'wall', nodes: [name], off: 0 } })
    if (random.int(2) === 0 && name !== newcomer) begun.push({ at: then, act: restart })
    return begun
  })
  return steps
}

/**
 * Makes all disk writes fail on some nodes for a while, and sometimes restarts one of them during
 * the failure.
 */
function refusingDisks(random: Random, { founders, others, trouble }: Stage): RingStep[] {
  const names = [...founders, ...others.slice(0, 2)]
  return Array.from({ length: 1 + random.int(4) }, (): RingStep[] => {
    const at = random.between(200, trouble)
    const nodes = random.sample(names, random.pick([1, 1, 2, names.length]))
    const span = random.pick([300, 1500, 5000, 12_000])
    const act = { kind: 'disk', nodes, storing: 'fails', span } as const
    if (random.int(2) === 0) return [{ at, act }]
    const crash = { kind: 'restart', nodes: nodes.slice(0, 1), disk: 'kept' } as const
    return [
      { at, act },
      { at: at + random.between(0, span), act: crash },
    ]
  }).flat()
}

/** A node that is down for long is removed or replaced, and returns just when that is proposed. */
function returns(random: Random, { founders, trouble, loseData, heirOf }: Stage): RingStep[] {
  const [node = '', by = '', ...rest] = random.sample(founders, founders.length)
  if (rest.length === 0) return []
  const at = random.between(200, trouble / 2)
  const asked = at + random.between(5000, 9000)
  const heir = random.int(4) === 0 ? heirOf(node) : undefined
  const late = random.pick([20, 20, 60, 200])
  const span = random.pick([0, 1500, 4000])
  const to = random.sample(founders, random.pick([1, founders.length]))
  const after = late * random.pick([1, 2, 3])
  const remove = { kind: 'remove', node, loseData } as const
  const create = { kind: 'create', keyspace: 'late', copies: 1 } as const
  return [
    { at, act: { kind: 'crash', nodes: [node] } },
    { at: asked, act: { kind: 'return', node, late, to, after, span } },
    {
      at: asked,
      act:
        heir === undefined
          ? { kind: 'ask', by, request: remove }
          : { kind: 'replace', node, by: heir },
    },
    // A later change, whose Paxos round may recover the value accepted for the removal.
    { at: asked + random.between(4000, 12_000), act: { kind: 'ask', by, request: create } },
  ]
}

/**
 * An operator requests the removal of a node that soon returns, possibly while there is no quorum.
 * If the node fails again later, the stale request must not remove it.
 */
function staleIntents(random: Random, { founders, trouble, loseData }: Stage): RingStep[] {
  const [by = '', node = '', ...rest] = random.sample(founders, founders.length)
  if (rest.length === 0) return []
  const isFrozen = random.int(3) > 0
  const down = isFrozen ? [node, ...rest.slice(0, majority(founders.length) - 1)] : [node]
  const at = random.between(200, trouble / 2)
  const asked = at + random.between(2000, isFrozen ? 8000 : 4000)
  const back = asked + random.between(500, isFrozen ? 5000 : 2000)
  const again = back + random.pick([4000, 8000, 16_000])
  const steps: RingStep[] = [
    { at, act: { kind: 'crash', nodes: down } },
    { at: asked, act: { kind: 'ask', by, request: { kind: 'remove', node, loseData } } },
    { at: back, act: { kind: 'start', nodes: down } },
    { at: again, act: { kind: 'crash', nodes: [node] } },
    { at: again + random.between(12_000, 20_000), act: { kind: 'start', nodes: [node] } },
  ]
  if (random.int(3) > 0) return steps
  const who = random.pick(founders)
  const cancel = { kind: 'ask', by: who, request: { kind: 'cancel intent' } } as const
  return [...steps, { at: random.between(asked, back), act: cancel }]
}

/** A node that some range needs for its quorum dies, and is removed with data loss accepted. */
function losses(random: Random, { founders, trouble, loseData }: Stage): RingStep[] {
  const [node = '', by = '', ...rest] = random.sample(founders, founders.length)
  if (!loseData || rest.length === 0 || random.int(3) > 0) return []
  const at = random.between(200, trouble / 2)
  const asked = at + random.between(4000, 9000)
  const steps: RingStep[] = [
    { at, act: { kind: 'crash', nodes: [node] } },
    { at: asked, act: { kind: 'ask', by, request: { kind: 'remove', node, loseData } } },
  ]
  if (random.int(2) === 0) return steps
  return [...steps, { at: asked + random.between(0, 9000), act: { kind: 'start', nodes: [node] } }]
}
