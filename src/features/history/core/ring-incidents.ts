/** Finds the ring changes, each with the stages of its movement, and the changes that had to wait. */
import type { Millis } from '../../../base/machine.ts'
import { createIncident, type Incident } from './incident.ts'
import { findMax, findMin, readTag, splitWhere, type Observation } from './observation.ts'
import type { TimelineItem } from './timeline.ts'

/** New voters this soon after a change are its consequence. */
const FOLLOW_UP_MS: Millis = 60_000

interface RingChange {
  readonly epochs: [TimelineItem, ...TimelineItem[]]
  isMoving: boolean
}

/** @param items oldest first. Those of 0.14.0 have no stages, so each is a change of its own. */
export function findRingChanges(items: readonly TimelineItem[]): Incident[] {
  const changes: RingChange[] = []
  const moving = new Set<RingChange>()
  for (const item of items.filter(({ event }) => event === 'ring.changed')) {
    const has = (...stages: string[]): boolean => stages.some((it) => item.tags?.includes(it))
    const hasSameNodes = ({ epochs: [first] }: RingChange): boolean =>
      first.mentions.length + item.mentions.length === 0 ||
      first.mentions.some((name) => item.mentions.includes(name))
    const last = changes.at(-1)
    const isFollowUp =
      has('voters') && item.first - (last?.epochs.at(-1)?.first ?? -Infinity) < FOLLOW_UP_MS
    const moved = has('continues', 'completes', 'cancels') ? [...moving].filter(hasSameNodes) : []
    const parents =
      moved.length === 0 && isFollowUp && last && !has('starts', 'whole') ? [last] : moved
    for (const parent of parents) {
      parent.epochs.push(item)
      if (has('completes', 'cancels') && moving.delete(parent)) parent.isMoving = false
    }
    if (parents.length > 0 && !has('starts', 'whole')) continue
    const change: RingChange = {
      epochs: [item],
      isMoving: has('starts') || (parents.length === 0 && has('continues')),
    }
    changes.push(change)
    if (change.isMoving) moving.add(change)
  }
  return changes.map(describeRingChange)
}

function describeRingChange({ epochs, isMoving }: RingChange): Incident {
  const [{ first: start, detail, mentions, tags }] = epochs
  const ending = epochs
    .slice(1)
    .find((it) => it.tags?.some((tag) => tag === 'completes' || tag === 'cancels'))
  const outcome = ending?.tags?.includes('cancels') ? 'was cancelled' : 'completed'
  return createIncident(
    {
      kind: 'ring',
      start,
      end: isMoving ? Infinity : (ending?.first ?? start),
      nodes: toNodes(mentions),
      cause: tags?.includes('policy') ? 'policy' : '',
      detail: ending
        ? `${detail}, and ${outcome} at ${ending.detail.split(':', 1).join()}`
        : detail,
    },
    epochs,
  )
}

/**
 * Several voters may record the same wait. One that its agent did not see end, because that stopped,
 * is not called open.
 * @param histories each agent's entries, oldest first
 */
export function findWaits(histories: readonly (readonly Observation[])[]): Incident[] {
  const waits = histories.flatMap((entries) => {
    const found = new Map<
      string | undefined,
      { entry: Observation; end: number; endsLater: boolean }
    >()
    const ended = []
    for (const entry of entries) {
      const { event, time } = entry
      if (event === 'change.waits')
        found.set(readTag(entry, 'id'), { entry, end: Infinity, endsLater: false })
      else if (event === 'change.proceeds') {
        found.delete(readTag(entry, 'id'))
        ended.push({ entry, end: time, endsLater: false })
      } else if (event === 'agent.stopping' || event === 'agent.ready') {
        for (const wait of found.values())
          ended.push({
            ...wait,
            end: event === 'agent.ready' ? wait.entry.time : time,
            endsLater: true,
          })
        found.clear()
      }
    }
    return [...ended, ...found.values()].map((wait) => ({
      ...wait,
      start: wait.entry.time - Math.max(0, wait.entry.millis),
    }))
  })
  waits.sort((a, b) => a.start - b.start)
  return [...Map.groupBy(waits, ({ entry }) => readTag(entry, 'id')).values()]
    .flatMap((same) =>
      splitWhere(same, ({ start }, previous) => !previous.endsLater && start > previous.end),
    )
    .map((group) => {
      const end = findMax(group, (wait) => wait.end)
      const { detail, mentions, tags } = group[0].entry
      return createIncident(
        {
          kind: 'wait',
          start: findMin(group, ({ start }) => start),
          end,
          endsLater: group.every((wait) => wait.end < end || wait.endsLater),
          nodes: toNodes(mentions),
          cause: tags?.includes('policy') ? 'policy' : '',
          detail,
        },
        group.map(({ entry }) => entry),
      )
    })
}

function toNodes(names: readonly string[]): Incident['nodes'] {
  return names.map((name) => ({ hostId: '', name }))
}
