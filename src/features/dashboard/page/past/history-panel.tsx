/**
 * The past: the cluster's incidents, and this agent's events. The slider selects an earlier time,
 * which the ring panel then shows.
 */
import { useState } from 'preact/hooks'
import { formatTimeOfDay } from '../format.ts'
import type { HistoryEntry } from './history.ts'
import { PastIncidents } from './past-incidents.tsx'
import { INCIDENTS_SPAN, SPANS, computeTicks, createTimeline } from './timeline.ts'

interface HistoryPanelProps {
  readonly entries: readonly HistoryEntry[]
  /** The selected history entry; undefined for the present. */
  readonly selectedEntry: HistoryEntry | undefined
  readonly now: number
  readonly onSelect: (entry: HistoryEntry | undefined) => void
}

/** The number of events listed, ending at the selected one. */
const MAX_EVENTS_SHOWN = 10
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

export function HistoryPanel({ entries, selectedEntry, now, onSelect }: HistoryPanelProps) {
  const [span, setSpan] = useState<number | undefined>(undefined)
  const [showsIncidents, setShowsIncidents] = useState(false)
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
      <details
        class="past-incidents"
        onToggle={({ currentTarget: { open } }) => {
          setShowsIncidents(open)
          // A span that follows the events would ask all agents again whenever it changed.
          if (open) setSpan(span ?? INCIDENTS_SPAN)
        }}
      >
        <summary>Timeline of incidents, from all agents</summary>
        {showsIncidents && span !== undefined && (
          <PastIncidents span={span} cursor={selectedEntry?.time} />
        )}
      </details>
      {last > 0 && (
        <div class="past">
          <p class="soft">This agent's events. Drag the slider to see an earlier ring.</p>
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

function percent(fraction: number): string {
  return `${fraction * 100}%`
}
