/** Parses a ring-change scenario from a file, validating each field and then the whole. */
import * as v from 'valibot'
import type { RingAct, RingScenario } from '../data/ring-scenario.js'
import {
  namesIn,
  problemOf,
  strangeNames,
  type FileProblem,
  type NamedNode,
} from './file-problems.js'
import { ACTS, ringShape, type RingShape } from './ring-shape.js'

export type ReadRing =
  | { readonly kind: 'ring'; readonly ring: RingScenario }
  | { readonly kind: 'broken'; readonly problems: readonly FileProblem[] }

/** Only ring-change scenarios have `founders`. */
export function isOfRing(value: unknown): boolean {
  return typeof value === 'object' && value !== null && 'founders' in value
}

/** @param fallback the scenario's name if the file gives none */
export function readRing(value: unknown, fallback: string): ReadRing {
  const checked = v.safeParse(ringShape, value)
  if (!checked.success)
    return { kind: 'broken', problems: checked.issues.map((issue) => problemOf(issue, ACTS)) }
  const shape = checked.output
  const problems = [...strangeActs(shape), ...strangeFounders(shape)]
  if (problems.length > 0) return { kind: 'broken', problems }
  const { name = fallback, ...rest } = shape
  return { kind: 'ring', ring: { name, ...rest, steps: inOrder(shape.steps) } }
}

function strangeActs({ nodes, steps, absent, past }: RingShape): FileProblem[] {
  const named = steps.map(({ act }, i) => ({ path: `steps.${i}.act`, names: namesOf(act) }))
  const dead: NamedNode[] = absent === undefined ? [] : [['node', absent.node]]
  const earlier = (past?.moved ?? []).map((name, i): NamedNode => [`moved.${i}`, name])
  if (past?.shutdown?.staysDown !== undefined)
    earlier.push(['shutdown.staysDown', past.shutdown.staysDown])
  return strangeNames(nodes, [
    ...named,
    { path: 'absent', names: dead },
    { path: 'past', names: earlier },
  ])
}

function strangeFounders({ founders, nodes }: RingShape): FileProblem[] {
  if (founders <= nodes.length) return []
  return [{ path: 'founders', says: `there are only ${nodes.length} nodes (got ${founders})` }]
}

function namesOf(act: RingAct): NamedNode[] {
  switch (act.kind) {
    case 'ask': {
      const node: NamedNode[] = 'node' in act.request ? [['request.node', act.request.node]] : []
      return [['by', act.by], ...node]
    }
    case 'ambush':
      return [...act.nodes.map((name, i): NamedNode => [`nodes.${i}`, name]), ['by', act.by]]
    case 'replace':
      return [
        ['node', act.node],
        ['by', act.by],
      ]
    case 'settings':
      return [['node', act.node], ...(act.replaces === undefined ? [] : [replaced(act.replaces)])]
    case 'rot':
    case 'lose':
    case 'recall':
      return [['node', act.node]]
    case 'full':
    case 'hang':
    case 'ahead':
      return act.nodes.map((name, i): NamedNode => [`nodes.${i}`, name])
    case 'return':
      return [['node', act.node], ...act.to.map((name, i): NamedNode => [`to.${i}`, name])]
    case 'trap':
      return act.to.map((name, i): NamedNode => [`to.${i}`, name])
    default:
      return namesIn(act)
  }
}

function replaced(name: string): NamedNode {
  return ['replaces', name]
}

function inOrder(steps: RingScenario['steps']): RingScenario['steps'] {
  return [...steps].sort((a, b) => a.at - b.at)
}
