/** Validation errors in scenario files, each with a path and a message. */
import * as v from 'valibot'
import { findClosestName } from '../../src/base/text/closest-name.ts'
import type { Fault } from '../engine/fault.ts'
import type { LongSpan } from '../swarm/long-spans.ts'
import type { PlannedNode } from '../engine/scenario.ts'
import { isNodeListField, type Locations } from './locations.ts'

export interface FileProblem {
  readonly path: string
  readonly message: string
}

type Issue = v.BaseIssue<unknown>

/**
 * Converts a schema validation issue.
 * @param kinds the valid step kinds, for suggestions
 */
export function toFileProblem(issue: Issue, kinds: readonly string[]): FileProblem {
  const path = v.getDotPath(issue) ?? 'the file'
  if (issue.received === 'undefined') return { path, message: 'is missing' }
  if (issue.type === 'strict_object' && issue.expected === 'never') {
    return { path, message: 'unknown field' }
  }
  if (issue.type === 'variant' && /\.(fault|action)\.kind$/.test(path)) {
    const closest = findClosestName(String(issue.input), kinds)
    const hint =
      closest === undefined ? `expected one of ${kinds.join(', ')}` : `did you mean ${closest}?`
    return { path, message: `unknown fault ${issue.received}, ${hint}` }
  }
  // A limit checks the number to which a text such as `40 d` was converted.
  const written = issue.path?.at(-1)?.value
  const isConverted = typeof written === 'string' && typeof issue.input === 'number'
  return { path, message: `${issue.message} (got ${isConverted ? written : issue.received})` }
}

/**
 * Reports duplicate node names, and references to unknown nodes.
 * @param used the node references in each step, before locations are expanded
 * @param locations the names that lists of nodes may also contain
 */
export function validateNodeNames(
  nodes: readonly PlannedNode[],
  used: readonly { readonly path: string; readonly names: readonly NodeReference[] }[],
  locations: Locations = new Map(),
): FileProblem[] {
  const known = new Set(nodes.map(({ name }) => name))
  const first = new Map([...nodes].reverse().map(({ name }, i) => [name, nodes.length - 1 - i]))
  const duplicates = nodes.flatMap(({ name }, i) =>
    first.get(name) === i
      ? []
      : [{ path: `nodes.${i}.name`, message: `${name} is the name of an earlier node` }],
  )
  const unknownNames = used.flatMap(({ path, names }) =>
    names
      .filter(
        ([field, name]) => !known.has(name) && !(isNodeListField(field) && locations.has(name)),
      )
      .map(([field, name]) => ({
        path: `${path}.${field}`,
        message: formatUnknownNode(name, known),
      })),
  )
  return [...duplicates, ...unknownNames]
}

function formatUnknownNode(name: string, known: ReadonlySet<string>): string {
  const closest = findClosestName(name, [...known])
  return `unknown node ${name}${closest === undefined ? '' : `, did you mean ${closest}?`}`
}

/** A node name, and the field of a step in which it appears. */
export type NodeReference = readonly [field: string, name: string]

export function toNodeReferences(field: string, names: readonly string[]): NodeReference[] {
  return names.map((name, i) => [`${field}.${i}`, name])
}

export function listFaultNodes(fault: Fault): NodeReference[] {
  switch (fault.kind) {
    case 'cut':
    case 'flipflop':
    case 'lag':
    case 'refuse':
      return [...toNodeReferences('from', fault.from), ...toNodeReferences('to', fault.to)]
    case 'partition':
      return fault.sides.flatMap((side, i) => toNodeReferences(`sides.${i}`, side))
    case 'ban':
      return [
        ['node', fault.node],
        ['by', fault.by],
      ]
    case 'publish':
      return [['node', fault.node]]
    case 'link':
      return [
        ...toNodeReferences('from', fault.from ?? []),
        ...toNodeReferences('to', fault.to ?? []),
      ]
    default:
      return toNodeReferences('nodes', fault.nodes)
  }
}

export function listLongSpanNodes({ nodes }: Pick<LongSpan, 'nodes'>, index: number) {
  const references = nodes.map((node, i): NodeReference => [`nodes.${i}`, node])
  return { path: `longSpans.${index}`, names: references }
}
