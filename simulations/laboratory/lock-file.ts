/**
 * Parses a lock scenario from a file, such as the swarm writes for a failure. Only lock scenarios
 * have `voters`.
 */
import * as v from 'valibot'
import type { LockFault, LockScenario } from '../locks/lock-scenario.js'
import { MAX_LOCK_VOTERS } from '../../src/cluster/record/record.js'
import {
  namesIn,
  problemOf,
  strangeNames,
  type FileProblem,
  type NamedNode,
} from './file-problems.js'
import { link, name, names, rate, share, span, whole } from './common-shape.js'
import { disturbances } from './fault-shape.js'

export type ReadLocks =
  | { readonly kind: 'locks'; readonly locks: LockScenario }
  | { readonly kind: 'broken'; readonly problems: readonly FileProblem[] }

const own = [
  v.strictObject({ kind: v.literal('hand over'), nodes: names, span }),
  v.strictObject({ kind: v.literal('end ring'), but: name, span }),
  v.strictObject({ kind: v.picklist(['reborn', 'seat', 'give up']), nodes: names }),
] as const

const ACTS: readonly string[] = [...disturbances, ...own].flatMap(({ entries: { kind } }) =>
  kind.type === 'literal' ? [kind.literal] : [...kind.options],
)

const shape = v.strictObject({
  name: v.optional(name),
  agents: names,
  /** The number of agents, from the start of the list, that are lock voters. */
  voters: whole(1, MAX_LOCK_VOTERS),
  load: v.strictObject({
    callers: whole(0, 1000),
    names: whole(1, 10_000),
    once: v.optional(share, 0),
    hold: span,
    pause: span,
    hasty: v.optional(share, 0),
  }),
  texts: v.optional(v.strictObject({ writers: whole(0, 1000), pause: v.optional(span, 20) }), {
    writers: 0,
  }),
  ttl: span,
  link: v.optional(link, {}),
  isWild: v.optional(v.boolean('must be true or false'), false),
  writes: v.optional(span, 0),
  news: v.optional(span, 20),
  mourned: v.optional(share, 0),
  clocks: v.optional(v.array(rate, 'must be a list of rates'), []),
  steps: v.optional(
    v.array(
      v.strictObject({ at: span, act: v.variant('kind', [...disturbances, ...own]) }),
      'must be a list of steps',
    ),
    [],
  ),
  trouble: span,
})

export function isOfLocks(value: unknown): boolean {
  return typeof value === 'object' && value !== null && 'voters' in value
}

/** @param fallback the scenario's name if the file gives none */
export function readLocks(value: unknown, fallback: string): ReadLocks {
  const checked = v.safeParse(shape, value)
  if (!checked.success)
    return { kind: 'broken', problems: checked.issues.map((issue) => problemOf(issue, ACTS)) }
  const { name: called = fallback, agents, voters, steps, ...rest } = checked.output
  const problems = [...strangeNames(agents.map(planOf), steps.map(namedIn))]
  if (voters > agents.length)
    problems.push({
      path: 'voters',
      says: `there are only ${agents.length} agents (got ${voters})`,
    })
  if (problems.length > 0) return { kind: 'broken', problems }
  const inOrder = [...steps].sort((a, b) => a.at - b.at)
  return { kind: 'locks', locks: { ...rest, name: called, agents, voters, steps: inOrder } }
}

function planOf(agent: string) {
  return { name: agent, dc: 'dc1', rack: 'rack1', startAt: 0 }
}

function namedIn({ act }: { readonly act: LockFault }, index: number) {
  return { path: `steps.${index}.act`, names: namesOf(act) }
}

function namesOf(act: LockFault): NamedNode[] {
  switch (act.kind) {
    case 'hand over':
    case 'reborn':
    case 'seat':
    case 'give up':
      return act.nodes.map((agent, i): NamedNode => [`nodes.${i}`, agent])
    case 'end ring':
      return [['but', act.but]]
    default:
      return namesIn(act)
  }
}
