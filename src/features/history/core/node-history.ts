/** Narrows a merged history to one node. */
import type { HistoryFilter } from './entry.ts'
import { LOOK_AROUND_MS, type MergedHistory } from './merge.ts'
import { findMax, findMin, type NamedNode } from './observation.ts'

/**
 * The entries about a node do not show whether it or its observer was cut off.
 * @returns the range in which that takes the entries about all nodes, if there is one
 */
export function findDisputedRange(
  { incidents }: MergedHistory,
  { since, until }: Pick<HistoryFilter, 'since' | 'until'>,
) {
  const disputed = incidents.filter(({ kind }) => kind === 'cut-off' || kind === 'unreachable')
  if (disputed.length === 0) return undefined
  return {
    since: Math.max(since, findMin(disputed, ({ start }) => start) - LOOK_AROUND_MS),
    until: Math.min(until, findMax(disputed, ({ end }) => end) + LOOK_AROUND_MS),
  }
}

export function selectNodeHistory(
  { incidents, besides, items }: MergedHistory,
  { subjects, mentions }: Pick<HistoryFilter, 'subjects' | 'mentions'>,
): MergedHistory {
  const isSelected = ({ hostId, name }: NamedNode): boolean =>
    subjects.includes(hostId) ||
    subjects.includes(name) ||
    (hostId === '' && mentions.includes(name))
  return {
    incidents: incidents.filter(
      ({ kind, cause, nodes, peers }) =>
        nodes.some(isSelected) ||
        ((kind !== 'unreachable' || cause === 'mutual') && peers.some(isSelected)),
    ),
    besides: besides.filter(({ node }) => isSelected(node)),
    items: items.filter(
      (it) => isSelected(it) || it.mentions.some((name) => mentions.includes(name)),
    ),
  }
}
