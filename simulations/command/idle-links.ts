/**
 * Finds the entries of `links` and the network faults that have no effect on any link. The run is
 * still valid, so these cause warnings instead of errors.
 */
import { findClosestName } from '../../src/base/closest-name.js'
import type { Millis } from '../../src/base/machine.js'
import type { FaultStep } from '../engine/fault.js'
import {
  createLinkMatcher,
  groupAlikeNodes,
  listRepresentativeLinks,
  type LinkMatcher,
  type LinkSelector,
  type LocatedNode,
  type NodePair,
} from '../engine/link-selection.js'
import type { LinkOverride } from '../engine/links.js'
import { isLinkFault, listSelectors, matchFault } from '../scenarios/measures/network-state.js'
import type { FileProblem } from './file-problems.js'

/** An entry, option or fault that sets properties of links for some time. */
interface TimedOverride extends LinkOverride {
  readonly path: string
  readonly start: Millis
  readonly end: Millis
}

export interface NetworkDescription {
  readonly nodes: readonly LocatedNode[]
  /** In order, each with the field or flag that gives it. */
  readonly links: readonly (LinkOverride & { readonly path: string })[]
  readonly steps: readonly (FaultStep & { readonly path: string })[]
}

export function listIdleLinkSettings({ nodes, links, steps }: NetworkDescription): FileProblem[] {
  const faults = steps
    .flatMap(({ at, fault, path }) => (isLinkFault(fault) ? [{ at, fault, path }] : []))
    .sort((one, other) => one.at - other.at)
  const overrides = [
    ...links.map((link) => ({ ...link, start: 0, end: Infinity })),
    ...faults.flatMap(({ at, fault, path }) =>
      fault.kind === 'link' ? { ...fault, path, start: at, end: at + fault.span } : [],
    ),
  ]
  const selectNothing = [
    ...links.filter((link) => listSelected(nodes, createLinkMatcher(link), [link]).length === 0),
    ...faults
      .filter(
        ({ fault }) => listSelected(nodes, matchFault(fault), listSelectors(fault)).length === 0,
      )
      .map(({ fault, path }) => ({ ...fault, path })),
  ]
  return [
    ...selectNothing.map((entry) => ({
      path: entry.path,
      message: `selects no link${'between' in entry ? explainDatacenters(entry, nodes) : '.'}`,
    })),
    ...listIdleProperties(overrides, nodes),
  ]
}

/** Returns a matching link of each kind that the selectors distinguish. */
function listSelected(
  nodes: readonly LocatedNode[],
  matches: LinkMatcher,
  selectors: readonly LinkSelector[],
): NodePair[] {
  const pairs = listRepresentativeLinks(groupAlikeNodes(nodes, selectors))
  return pairs.filter((pair) => matches(...pair))
}

function explainDatacenters({ between }: LinkSelector, nodes: readonly LocatedNode[]): string {
  const dcs = [...new Set(nodes.map(({ dc }) => dc))]
  const unknown = between?.find((name) => !dcs.includes(name))
  if (unknown === undefined) return '.'
  const closest = findClosestName(unknown, dcs)
  const hint = closest === undefined ? '.' : `, did you mean ${closest}?`
  return `: no node is in the datacenter ${unknown}${hint}`
}

/** @param overrides in the order in which they take effect */
function listIdleProperties(
  overrides: readonly TimedOverride[],
  nodes: readonly LocatedNode[],
): FileProblem[] {
  const matchers = overrides.map((each): TimedOverride & { matches: LinkMatcher } => ({
    ...each,
    matches: createLinkMatcher(each),
  }))
  const usesLateMax = overrides.some(({ link }) => (link.late ?? link.repeated) !== undefined)
  return matchers.flatMap((override, index) => {
    const { path, link, matches, start, end } = override
    const [example] = listSelected(nodes, matches, [override])
    if (example === undefined) return []
    if (Object.keys(link).length === 0) return [{ path, message: 'sets no property.' }]
    const covering = matchers.slice(index + 1).filter((it) => it.start <= start && it.end >= end)
    return Object.keys(link).flatMap((property): FileProblem[] => {
      const report = (why: string) => [{ path, message: `its ${property} has no effect${why}.` }]
      if (property === 'lateMax' && !usesLateMax) return report(' without late or repeated')
      const findWinner = (pair: NodePair) =>
        covering.findLast((later) => property in later.link && later.matches(...pair))
      // Most entries are cleared by one link, which saves listing all.
      if (findWinner(example) === undefined) return []
      const selected = listSelected(nodes, matches, [override, ...covering])
      if (!selected.every(findWinner)) return []
      const winners = new Set(selected.map((pair) => findWinner(pair)?.path))
      return report(`, because it is overridden by ${[...winners].join(', ')}`)
    })
  })
}
