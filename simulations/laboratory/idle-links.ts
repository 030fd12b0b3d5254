/**
 * Finds the entries of `links` and the network faults that have no effect on any link. Released
 * versions accept such files, so these cause warnings instead of errors.
 */
import { findClosestName } from '../../src/base/closest-name.js'
import type { Millis } from '../../src/base/machine.js'
import type { FaultStep } from '../fault.js'
import {
  createLinkMatcher,
  groupAlikeNodes,
  listRepresentativeLinks,
  type LinkMatcher,
  type LinkSelector,
  type LocatedNode,
  type NodePair,
} from '../link-selection.js'
import type { LinkOverride } from '../links.js'
import { isLinkFault, listSelectors, matchFault } from '../measures/network-state.js'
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
  const selectors = [...links, ...faults.flatMap(({ fault }) => listSelectors(fault))]
  const pairs = listRepresentativeLinks(groupAlikeNodes(nodes, selectors))
  const overrides = [
    ...links.map((link) => ({ ...link, start: 0, end: Infinity })),
    ...faults.flatMap(({ at, fault, path }) =>
      fault.kind === 'link' ? { ...fault, path, start: at, end: at + fault.span } : [],
    ),
  ]
  const selectNothing = [
    ...links.map((link) => ({ ...link, matches: createLinkMatcher(link) })),
    ...faults.map(({ fault, path }) => ({ ...fault, path, matches: matchFault(fault) })),
  ].filter(({ matches }) => !pairs.some((pair) => matches(...pair)))
  return [
    ...selectNothing.map((entry) => ({
      path: entry.path,
      message: `selects no link${'between' in entry ? explainDatacenters(entry, nodes) : '.'}`,
    })),
    ...listIdleProperties(overrides, pairs),
  ]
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
  pairs: readonly NodePair[],
): FileProblem[] {
  const matchers = overrides.map((each): TimedOverride & { matches: LinkMatcher } => ({
    ...each,
    matches: createLinkMatcher(each),
  }))
  const usesLateMax = overrides.some(({ link }) => (link.late ?? link.repeated) !== undefined)
  return matchers.flatMap(({ path, link, matches, start, end }, index) => {
    const selected = pairs.filter((pair) => matches(...pair))
    if (selected.length === 0) return []
    if (Object.keys(link).length === 0) return [{ path, message: 'sets no property.' }]
    const covering = matchers.slice(index + 1).filter((it) => it.start <= start && it.end >= end)
    return Object.keys(link).flatMap((property): FileProblem[] => {
      const report = (why: string) => [{ path, message: `its ${property} has no effect${why}.` }]
      if (property === 'lateMax' && !usesLateMax) return report(' without late or repeated')
      const findWinner = (pair: NodePair) =>
        covering.findLast((later) => property in later.link && later.matches(...pair))
      if (!selected.every(findWinner)) return []
      const winners = new Set(selected.map((pair) => findWinner(pair)?.path))
      return report(`, because it is overridden by ${[...winners].join(', ')}`)
    })
  })
}
