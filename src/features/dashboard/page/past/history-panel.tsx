/**
 * The event timeline: a lane for each node that was not up, and a marker for each ring change. Its
 * slider selects an earlier time, which the ring panel then shows.
 */
import { useState } from 'preact/hooks'
import { compareNatural } from '../../../../base/text/natural-order.ts'
import type { ViewNode } from '../live/view.ts'
import { formatTimeOfDay } from '../format.ts'
import { isUnavailable, findUnavailableIntervals, type HistoryEntry } from './history.ts'
import { SPANS, computeTicks, createTimeline, type Timeline } from './timeline.ts'

interface HistoryPanelProps {
  readonly entries: readonly HistoryEntry[]
  readonly nodes: readonly ViewNode[]
  /** The selected history entry; undefined for the present. */
  readonly selectedEntry: HistoryEntry | undefined
  readonly now: number
  readonly onSelect: (entry: HistoryEntry | undefined) => void
}

/** The number of events listed, ending at the selected one. */
const MAX_EVENTS_SHOWN = 10
/** Nodes beyond this number are only counted. */
const MAX_LANES = 8
/** How many history entries each key moves the slider by. */
const SLIDER_KEY_STEPS: Readonly<Record<string, number>> = {
  ArrowLeft: -1,
  ArrowDown: -1,
  ArrowRight: 1,
  ArrowUp: 1,
  PageUp: -MAX_EVENTS_SHOWN,
  PageDown: MAX_EVENTS_SHOWN,
  Home: -Infinity,
  End: Infinity,
}

export function HistoryPanel({ entries, nodes, selectedEntry, now, onSelect }: HistoryPanelProps) {
  const [span, setSpan] = useState<number | undefined>(undefined)
  const last = entries.length
  // A selected entry that has been dropped was older than all remaining ones, so fall back to the
  // first.
  const found = entries.findIndex(({ id }) => id === selectedEntry?.id)
  const position = selectedEntry === undefined ? last : Math.max(0, found)
  const shown = entries.slice(Math.max(0, position + 1 - MAX_EVENTS_SHOWN), position + 1).reverse()
  const timeline = createTimeline(entries, now, span, selectedEntry)
  const nearest = (fraction: number): HistoryEntry | undefined => {
    const distances = [...entries.map(({ time }) => timeline.toPosition(time)), 1].map((position) =>
      Math.abs(position - fraction),
    )
    return entries[distances.lastIndexOf(Math.min(...distances))]
  }
  return (
    <section aria-labelledby="past-title" class="card">
      <div class="past-title">
        <h2 id="past-title">Events</h2>
        <label>
          Show{' '}
          <select
            value={String(timeline.span)}
            onChange={(event) => setSpan(Number(event.currentTarget.value))}
          >
            {SPANS.map(({ name, millis }) => (
              <option key={name} value={String(millis)}>
                {name}
              </option>
            ))}
          </select>
        </label>
      </div>
      {last > 0 && (
        <div class="past">
          <Lanes {...{ entries, nodes, timeline, now }} selectedTime={selectedEntry?.time ?? now} />
          <input
            type="range"
            aria-label="Show the ring at an earlier time"
            aria-valuetext={
              selectedEntry === undefined ? 'now' : formatTimeOfDay(selectedEntry.time, now)
            }
            min={0}
            max={1}
            step="any"
            value={timeline.toPosition(selectedEntry?.time ?? now)}
            onInput={(event) => onSelect(nearest(Number(event.currentTarget.value)))}
            onKeyDown={(event) => {
              const by = SLIDER_KEY_STEPS[event.key]
              if (by === undefined) return
              event.preventDefault()
              onSelect(entries[Math.min(last, Math.max(0, position + by))])
            }}
          />
          <p class="ticks" aria-hidden="true">
            {computeTicks(timeline, now).map(({ time, label }) => (
              <span key={time} style={{ left: percent(timeline.toPosition(time)) }}>
                {label}
              </span>
            ))}
            <span style={{ left: '100%' }}>now</span>
          </p>
        </div>
      )}
      <ol class="events">
        {shown.map(({ id, time, event, phrase, details, repeatCount }) => (
          <li key={id}>
            <time dateTime={new Date(time).toISOString()}>{formatTimeOfDay(time, now)}</time>{' '}
            <strong title={event}>{phrase}</strong> <span class="soft">{details}</span>
            {repeatCount > 1 && <span class="soft"> {repeatCount} times</span>}
          </li>
        ))}
      </ol>
    </section>
  )
}

interface LanesProps {
  readonly entries: readonly HistoryEntry[]
  readonly nodes: readonly ViewNode[]
  readonly timeline: Timeline
  readonly now: number
  /** The selected time, in epoch milliseconds. */
  readonly selectedTime: number
}

function Lanes({ entries, nodes, timeline, now, selectedTime }: LanesProps) {
  const affected = new Set(
    entries.flatMap(({ livenesses }) =>
      [...livenesses].filter(([, liveness]) => isUnavailable(liveness)).map(([hostId]) => hostId),
    ),
  )
  const lanes = nodes
    .filter(({ hostId }) => affected.has(hostId))
    .sort((a, b) => compareNatural(a.name, b.name))
  const records = entries.filter(
    ({ event, time }) => event === 'ring.changed' && time >= timeline.from,
  )
  return (
    <div class="lanes" aria-hidden="true">
      <div class="lane">
        <span>ring</span>
        {records.map(({ id, time }) => (
          <i key={id} class="record" style={{ left: percent(timeline.toPosition(time)) }} />
        ))}
      </div>
      {lanes.slice(0, MAX_LANES).map(({ hostId, name }) => (
        <div key={hostId} class="lane">
          <span>{name}</span>
          {findUnavailableIntervals(entries, hostId, now)
            .filter(({ to }) => to >= timeline.from)
            .map(({ liveness, from, to }) => {
              const left = timeline.toPosition(from)
              const right = timeline.toPosition(to)
              const style = { left: percent(left), width: percent(right - left) }
              return <i key={from} class={liveness} style={style} />
            })}
        </div>
      ))}
      {lanes.length > MAX_LANES && <p class="soft">and {lanes.length - MAX_LANES} more nodes</p>}
      <i class="cursor" style={{ left: percent(timeline.toPosition(selectedTime)) }} />
    </div>
  )
}

function percent(fraction: number): string {
  return `${fraction * 100}%`
}
