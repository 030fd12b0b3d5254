/** The timeline of incidents, in the dashboard and in the doctor's report: lanes, and sentences. */
import { useMemo, useRef, useState } from 'preact/hooks'
import { formatCount } from '../../../../base/text/quantity.ts'
import { formatDayLabel, formatRange } from '../../../../cli/layout/time-labels.ts'
import { formatClockTime } from '../../../../cli/layout/time.ts'
import {
  formatIncidentLength,
  sortBySeverity,
  type IncidentList,
} from '../../../common/cli/incident-list.ts'
import { getLook, IncidentPicture } from './incident-picture.tsx'
import {
  createLanes,
  fitWindow,
  numberIncidents,
  zoomWindow,
  type NumberedIncident,
} from './lanes.ts'

interface IncidentTimelineProps {
  readonly list: IncidentList
  /** A time to mark with a line, in epoch milliseconds. */
  readonly cursor?: number | undefined
}

const MAX_LANES = 12
/** The number of sentences at first, and the number that each request for more adds. */
const FIRST_SENTENCES = 25
const MORE_SENTENCES = 200

export function IncidentTimeline({ list, cursor }: IncidentTimelineProps) {
  const { since, until, agents, gaps, besides, emptyText } = list
  return (
    <div class="incidents">
      {gaps.length > 0 && (
        <p class="gaps">
          <strong>Incomplete.</strong> {gaps.join(' ')}
        </p>
      )}
      {list.incidents.length === 0 ? (
        <p>{emptyText}</p>
      ) : (
        <Incidents key={`${since} ${until}`} list={list} cursor={cursor} />
      )}
      {besides.length > 0 && (
        <details>
          <summary>
            Besides: stalls and suspicions of {formatCount(besides.length, 'node')}, which caused no
            down
          </summary>
          <ul>
            {besides.map((text, i) => (
              <li key={i}>{text}.</li>
            ))}
          </ul>
        </details>
      )}
      <p class="soft">
        Read from {formatCount(agents, 'agent')}: {formatRange(since, until)}.
        {list.incidents.some(({ uncertain }) => uncertain) &&
          ' ~ marks a time that may be wrong, because a clock was set or is off.'}
      </p>
    </div>
  )
}

function Incidents({ list, cursor }: IncidentTimelineProps) {
  const [selected, setSelected] = useState<NumberedIncident | undefined>(undefined)
  const [sentenceCount, setSentenceCount] = useState(FIRST_SENTENCES)
  const pictureRef = useRef<HTMLDivElement>(null)
  const all = useMemo(() => sortBySeverity(numberIncidents(list)), [list])
  const { range, visible, lanes } = useMemo(() => {
    const whole = fitWindow(all, list)
    const range = selected === undefined ? whole : zoomWindow(selected, whole)
    const visible = all.filter(
      (it) => !selected || it === selected || (it.to >= range.from && it.from <= range.to),
    )
    return { range, visible, lanes: createLanes(visible, MAX_LANES) }
  }, [all, selected])
  // The same sentences stay while the picture is enlarged, so that the focus does too.
  const open = all.filter(({ end }) => end === null).slice(0, sentenceCount)
  const listed = [
    ...new Set([...all.slice(0, sentenceCount), ...open, ...(selected ? [selected] : [])]),
  ]
  const toggle = (incident: NumberedIncident): void => {
    setSelected(incident === selected ? undefined : incident)
    pictureRef.current?.scrollIntoView({ block: 'nearest' })
  }
  const shared = lanes.filter(({ nodes }) => nodes.length > 1)
  const shown = new Set(visible)
  return (
    <>
      <div ref={pictureRef}>
        <p class="soft" role="status">
          {selected === undefined
            ? 'Select an incident to enlarge it.'
            : `Enlarged: ${selected.number}. ${selected.text}. Select it again to see all.`}
        </p>
        <IncidentPicture
          {...{ lanes, range, selected, cursor }}
          listed={listed.filter((incident) => shown.has(incident))}
          onSelect={toggle}
        />
      </div>
      {shared.length > 0 && (
        <details>
          <summary>The nodes that share a lane</summary>
          <ul>
            {shared.map(({ nodes }, i) => (
              <li key={i}>
                <strong>{nodes.length} nodes:</strong> {nodes.join(', ')}
              </li>
            ))}
          </ul>
        </details>
      )}
      <Sentences incidents={listed} selected={selected} onSelect={toggle} />
      {listed.length < all.length && (
        <p>
          These are {listed.length} of {formatCount(all.length, 'incident')}: the most serious, and
          the open ones.{' '}
          <button type="button" onClick={() => setSentenceCount(sentenceCount + MORE_SENTENCES)}>
            List more
          </button>
        </p>
      )}
    </>
  )
}

interface SentencesProps {
  readonly incidents: readonly NumberedIncident[]
  readonly selected: NumberedIncident | undefined
  readonly onSelect: (incident: NumberedIncident) => void
}

function Sentences({ incidents, selected, onSelect }: SentencesProps) {
  const inOrder = incidents.toSorted((a, b) => a.number - b.number)
  return (
    <div>
      {[...Map.groupBy(inOrder, ({ from }) => formatDayLabel(from))].map(([day, ofDay]) => [
        <p key={day} class="day">
          {day}
        </p>,
        <ol key={`list ${day}`} class="sentences" aria-label={`Incidents of ${day}`}>
          {ofDay.map((incident) => (
            <li key={incident.number}>
              <button
                type="button"
                aria-pressed={incident === selected}
                onClick={() => onSelect(incident)}
              >
                <b>{incident.number}</b> <i class={getLook(incident).look} />{' '}
                <time dateTime={incident.start}>
                  {formatClockTime(incident.from).slice(0, 8)}
                  {incident.uncertain && '~'}
                </time>{' '}
                <span class="length">{formatIncidentLength(incident)}</span>{' '}
                <span class={incident.quorums.length > 0 ? 'text critical' : 'text'}>
                  {incident.text}
                </span>
              </button>
            </li>
          ))}
        </ol>,
      ])}
    </div>
  )
}
