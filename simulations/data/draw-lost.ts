/**
 * Adds the permanent loss of a node during a ring change: either a streaming node or a member that
 * the change depends on. The operator then only removes that node, and the change must terminate.
 */
import type { Random } from '../../src/base/random.js'
import type { PlannedNode } from '../scenario.js'
import type { RingAct, RingScenario, RingStep } from './ring-scenario.js'

const SHARE = 6
/** One in this many lost-node scenarios also creates a keyspace. */
const CREATING = 4
/**
 * Scenarios with a heavier client load are skipped, because they would take too long to simulate.
 */
const LEISURE = 100
/** After this time all nodes know that a node is down. */
const LONG_DEAD = 20_000

export function withLostNode(drawn: RingScenario, random: Random): RingScenario {
  const names = drawn.nodes.map(({ name }) => name)
  const founders = names.slice(0, drawn.founders)
  if (random.int(SHARE) > 0 || drawn.load.pause < LEISURE || founders.length < 4) return drawn
  const isDeadBefore = random.int(2) === 0
  const at = Math.round(random.between(200, drawn.trouble / 2)) + (isDeadBefore ? LONG_DEAD : 0)
  const [lost = '', other = '', by = ''] = random.sample(founders, 3)
  const heir = heirOf(drawn.nodes, drawn.founders, other)
  const change = random.pick<RingAct>([
    { kind: 'start', nodes: names.slice(-1) },
    { kind: 'ask', by, request: { kind: 'decommission', node: other, force: true } },
    { kind: 'ask', by, request: { kind: 'alter', copies: random.pick([2, 3]) } },
    { kind: 'ask', by, request: { kind: 'rebalance' } },
    heir === undefined
      ? { kind: 'ask', by, request: { kind: 'remove', node: other, loseData: false } }
      : { kind: 'replace', node: other, by: heir },
  ])
  const isOfDead = change.kind === 'replace' || isRemoval(change)
  const span = random.pick([2000, 20_000])
  const strikes: RingStep = isDeadBefore
    ? { at: at - LONG_DEAD, act: { kind: 'restart', nodes: [lost], disk: 'lost' } }
    : { at, act: trap(random.pick([0, 5, 50, 400, 1500]), span) }
  const steps: RingStep[] = [
    ...drawn.steps,
    ...(isOfDead ? [{ at: at - 8000, act: { kind: 'crash', nodes: [other] } } as const] : []),
    strikes,
    { at: at + 1, act: change },
    ...drawCreation(random.fork('later'), at, by),
  ]
  const begun = steps.map((step) => ({ ...step, at: Math.max(0, step.at) }))
  return {
    ...drawn,
    steps: begun.sort((a, b) => a.at - b.at),
    trouble: Math.max(drawn.trouble, at + 15_000),
  }
}

/** Sometimes creates a keyspace, which may then have dead replicas, and which the next change has to move too. */
function drawCreation(random: Random, at: number, by: string): RingStep[] {
  if (random.int(CREATING) > 0) return []
  const copies = random.pick([1, 2, 3])
  const request = { kind: 'create', keyspace: 'later', copies } as const
  return [{ at: Math.round(at + random.between(0, 4000)), act: { kind: 'ask', by, request } }]
}

function isRemoval(act: RingAct): boolean {
  return act.kind === 'ask' && act.request.kind === 'remove'
}

/** Makes the next node that streams rows lose its disk. */
function trap(wait: number, span: number): RingAct {
  return { kind: 'trap', on: 'copy', wait, what: 'lost disk', span, to: [] }
}

/** A node of the same rack that has not joined yet. */
function heirOf(nodes: readonly PlannedNode[], founders: number, name: string): string | undefined {
  const old = nodes.find((node) => node.name === name)
  const isAlike = ({ dc, rack }: PlannedNode): boolean => dc === old?.dc && rack === old.rack
  return nodes.slice(founders).findLast(isAlike)?.name
}
