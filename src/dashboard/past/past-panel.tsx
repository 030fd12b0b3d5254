/**
 * The event timeline: a lane for each node that was not up, and a marker for each ring change. Its
 * slider selects an earlier time, which the ring panel then shows.
 */
import { useState } from 'preact/hooks'
import { natural } from '../../base/natural.js'
import type { NodeOfView } from '../live/view.js'
import { momentOf } from '../words.js'
import { isIll, runsOf, type PastMoment } from './moments.js'
import { SPANS, ticksIn, timelineOf, type Timeline } from './timeline.js'

interface PastPanelProps {
  readonly moments: readonly PastMoment[]
  readonly nodes: readonly NodeOfView[]
  /** The selected history entry; undefined for the present. */
  readonly at: PastMoment | undefined
  readonly now: number
  readonly onMove: (moment: PastMoment | undefined) => void
}

/** The number of events listed, ending at the selected one. */
const SHOWN = 10
/** Nodes beyond this number are only counted. */
const LANES = 8
/** How many history entries each key moves the slider by. */
const KEYS: Readonly<Record<string, number>> = {
  ArrowLeft: -1,
  ArrowDown: -1,
  ArrowRight: 1,
  ArrowUp: 1,
  PageUp: -SHOWN,
  PageDown: SHOWN,
  Home: -Infinity,
  End: Infinity,
}

export function PastPanel({ moments, nodes, at, now, onMove }: PastPanelProps) {
  const [span, setSpan] = useState<number | undefined>(undefined)
  const last = moments.length
  // A selected entry that has been dropped was older than all remaining ones, so fall back to the
  // first.
  const found = moments.findIndex(({ id }) => id === at?.id)
  const position = at === undefined ? last : Math.max(0, found)
  const shown = moments.slice(Math.max(0, position + 1 - SHOWN), position + 1).reverse()
  const line = timelineOf(moments, now, span, at)
  const nearest = (part: number): PastMoment | undefined => {
    const distances = [...moments.map(({ time }) => line.placeOf(time)), 1].map((place) =>
      Math.abs(place - part),
    )
    return moments[distances.lastIndexOf(Math.min(...distances))]
  }
  return (
    <section aria-labelledby="past-title" class="card">
      <div class="past-title">
        <h2 id="past-title">Events</h2>
        <label>
          Show{' '}
          <select
            value={String(line.span)}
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
          <Lanes {...{ moments, nodes, line, now }} at={at?.time ?? now} />
          <input
            type="range"
            aria-label="Show the ring at an earlier time"
            aria-valuetext={at === undefined ? 'now' : momentOf(at.time, now)}
            min={0}
            max={1}
            step="any"
            value={line.placeOf(at?.time ?? now)}
            onInput={(event) => onMove(nearest(Number(event.currentTarget.value)))}
            onKeyDown={(event) => {
              const by = KEYS[event.key]
              if (by === undefined) return
              event.preventDefault()
              onMove(moments[Math.min(last, Math.max(0, position + by))])
            }}
          />
          <p class="ticks" aria-hidden="true">
            {ticksIn(line, now).map(({ time, says }) => (
              <span key={time} style={{ left: percent(line.placeOf(time)) }}>
                {says}
              </span>
            ))}
            <span style={{ left: '100%' }}>now</span>
          </p>
        </div>
      )}
      <ol class="events">
        {shown.map(({ id, time, event, phrase, says: details, times }) => (
          <li key={id}>
            <time dateTime={new Date(time).toISOString()}>{momentOf(time, now)}</time>{' '}
            <strong title={event}>{phrase}</strong> <span class="soft">{details}</span>
            {times > 1 && <span class="soft"> {times} times</span>}
          </li>
        ))}
      </ol>
    </section>
  )
}

interface LanesProps {
  readonly moments: readonly PastMoment[]
  readonly nodes: readonly NodeOfView[]
  readonly line: Timeline
  readonly now: number
  /** The selected time, in epoch milliseconds. */
  readonly at: number
}

function Lanes({ moments, nodes, line, now, at }: LanesProps) {
  const ill = new Set(
    moments.flatMap(({ livenesses }) =>
      [...livenesses].filter(([, liveness]) => isIll(liveness)).map(([hostId]) => hostId),
    ),
  )
  const lanes = nodes
    .filter(({ hostId }) => ill.has(hostId))
    .sort((a, b) => natural(a.name, b.name))
  const records = moments.filter(({ event, time }) => event === 'ring.changed' && time >= line.from)
  return (
    <div class="lanes" aria-hidden="true">
      <div class="lane">
        <span>ring</span>
        {records.map(({ id, time }) => (
          <i key={id} class="record" style={{ left: percent(line.placeOf(time)) }} />
        ))}
      </div>
      {lanes.slice(0, LANES).map(({ hostId, name }) => (
        <div key={hostId} class="lane">
          <span>{name}</span>
          {runsOf(moments, hostId, now)
            .filter(({ to }) => to >= line.from)
            .map(({ liveness, from, to }) => {
              const [left, right] = [line.placeOf(from), line.placeOf(to)]
              const style = { left: percent(left), width: percent(right - left) }
              return <i key={from} class={liveness} style={style} />
            })}
        </div>
      ))}
      {lanes.length > LANES && <p class="soft">and {lanes.length - LANES} more nodes</p>}
      <i class="cursor" style={{ left: percent(line.placeOf(at)) }} />
    </div>
  )
}

function percent(part: number): string {
  return `${part * 100}%`
}
