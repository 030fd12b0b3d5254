/** Parses a ring-change scenario from a file, validating each field and then the whole. */
import * as v from 'valibot'
import type { RingAction, RingScenario } from '../data/ring-scenario.js'
import {
  listFaultNodes,
  toFileProblem,
  validateNodeNames,
  type FileProblem,
  type NodeReference,
} from './file-problems.js'
import { RING_ACTION_KINDS, ringScenarioSchema, type RingScenarioFile } from './ring-schema.js'

export type RingFileResult =
  | { readonly kind: 'ring'; readonly ring: RingScenario }
  | { readonly kind: 'invalid'; readonly problems: readonly FileProblem[] }

/** Only ring-change scenarios have `founders`. */
export function isRingScenario(value: unknown): boolean {
  return typeof value === 'object' && value !== null && 'founders' in value
}

/** @param defaultName the scenario's name if the file gives none */
export function parseRingScenario(value: unknown, defaultName: string): RingFileResult {
  const parsed = v.safeParse(ringScenarioSchema, value)
  if (!parsed.success)
    return {
      kind: 'invalid',
      problems: parsed.issues.map((issue) => toFileProblem(issue, RING_ACTION_KINDS)),
    }
  const file = parsed.output
  const problems = [...validateNodeReferences(file), ...validateFounders(file)]
  if (problems.length > 0) return { kind: 'invalid', problems }
  const { name = defaultName, ...rest } = file
  return { kind: 'ring', ring: { name, ...rest, steps: sortByTime(file.steps) } }
}

function validateNodeReferences({ nodes, steps, absent, past }: RingScenarioFile): FileProblem[] {
  const stepReferences = steps.map(({ act }, i) => ({
    path: `steps.${i}.act`,
    names: listActionNodes(act),
  }))
  const absentReferences: NodeReference[] = absent === undefined ? [] : [['node', absent.node]]
  const pastReferences = (past?.moved ?? []).map((name, i): NodeReference => [`moved.${i}`, name])
  if (past?.shutdown?.staysDown !== undefined)
    pastReferences.push(['shutdown.staysDown', past.shutdown.staysDown])
  return validateNodeNames(nodes, [
    ...stepReferences,
    { path: 'absent', names: absentReferences },
    { path: 'past', names: pastReferences },
  ])
}

function validateFounders({ founders, nodes }: RingScenarioFile): FileProblem[] {
  if (nodes.slice(0, founders).some(({ tieBreaker }) => tieBreaker === true))
    return [{ path: 'founders', message: 'a tie-breaker cannot bootstrap the ring' }]
  if (founders <= nodes.length) return []
  return [{ path: 'founders', message: `there are only ${nodes.length} nodes (got ${founders})` }]
}

function listActionNodes(act: RingAction): NodeReference[] {
  switch (act.kind) {
    case 'ask': {
      const node = 'node' in act.request ? act.request.node : undefined
      return [['by', act.by], ...toOptionalReference('request.node', node)]
    }
    case 'ambush':
      return [
        ...act.nodes.map((name, i): NodeReference => [`nodes.${i}`, name]),
        ['by', act.by],
        ...toOptionalReference('cancels', act.cancels),
      ]
    case 'replace':
      return [
        ['node', act.node],
        ['by', act.by],
      ]
    case 'settings':
      return [['node', act.node], ...toOptionalReference('replaces', act.replaces)]
    case 'rot':
    case 'lose':
    case 'recall':
      return [['node', act.node]]
    case 'full':
    case 'hang':
    case 'ahead':
      return act.nodes.map((name, i): NodeReference => [`nodes.${i}`, name])
    case 'return':
      return [['node', act.node], ...act.to.map((name, i): NodeReference => [`to.${i}`, name])]
    case 'trap':
      return act.to.map((name, i): NodeReference => [`to.${i}`, name])
    default:
      return listFaultNodes(act)
  }
}

function toOptionalReference(path: string, name: string | undefined): NodeReference[] {
  return name === undefined ? [] : [[path, name]]
}

function sortByTime(steps: RingScenario['steps']): RingScenario['steps'] {
  return [...steps].sort((a, b) => a.at - b.at)
}
