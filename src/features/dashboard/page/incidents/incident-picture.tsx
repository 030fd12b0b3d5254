/**
 * The lanes of the timeline. An incident in several lanes has one frame around its marks. The list
 * below says the same in words, so the picture is hidden from screen readers.
 */
import { formatNameList } from '../../../../cli/layout/names.ts'
import { computeTicks } from '../past/timeline.ts'
import { useWidth } from '../use-width.ts'
import type { IncidentLane, NumberedIncident, TimeWindow } from './lanes.ts'

interface IncidentPictureProps {
  readonly lanes: readonly IncidentLane[]
  readonly range: TimeWindow
  /** Those that have a sentence, the most serious first. Only they get a number and a frame. */
  readonly listed: readonly NumberedIncident[]
  readonly selected: NumberedIncident | undefined
  /** A time to mark with a line. */
  readonly cursor: number | undefined
  readonly onSelect: (incident: NumberedIncident) => void
}

/** The class and the legend of each kind. An unknown kind is drawn like an event. */
const LOOKS = new Map([
  ['down', { look: 'outage', label: 'down' }],
  ['cut-off', { look: 'severed', label: 'cut off or unreachable' }],
  ['unreachable', { look: 'severed', label: 'cut off or unreachable' }],
  ['link', { look: 'link', label: 'broken link' }],
  ['wait', { look: 'wait', label: 'a change waits' }],
  ['ring', { look: 'ring-change', label: 'ring change' }],
  ['finding', { look: 'finding', label: 'finding' }],
])
const EVENT_LOOK = { look: 'instant', label: 'event' }

export function getLook({ kind }: Pick<NumberedIncident, 'kind'>) {
  return LOOKS.get(kind) ?? EVENT_LOOK
}

/** The height of a lane in the stylesheet. */
const LANE_PX = 32
const NUMBER_DIGIT_PX = 7
const NUMBER_GAP_PX = 4
const TICK_PX = 80

export function IncidentPicture(props: IncidentPictureProps) {
  const { lanes, range, listed, selected, cursor, onSelect } = props
  const [areaRef, width] = useWidth()
  const toPosition = (time: number): number =>
    Math.min(1, Math.max(0, (time - range.from) / (range.to - range.from)))
  const toPixel = (time: number): number => Math.round(toPosition(time) * width)
  const place = (from: number, to: number) => ({
    left: `${toPixel(from)}px`,
    width: `${toPixel(to) - toPixel(from)}px`,
  })
  const allTicks = computeTicks(
    { span: range.to - range.from, ...range, toPosition },
    range.to,
    0.05,
  )
  const every = Math.ceil((allTicks.length * TICK_PX) / Math.max(width, TICK_PX))
  const ticks = allTicks.filter((_, i) => i % every === 0)
  const laneSets = lanes.map(({ marks }) => new Set(marks.map(({ incident }) => incident)))
  const numbers: { lane: number; from: number; to: number }[] = []
  const frames = [...new Set([...(selected ? [selected] : []), ...listed])].map((incident) => {
    const lane = laneSets.findIndex((set) => set.has(incident))
    const last = laneSets.findLastIndex((set) => set.has(incident))
    const from = toPixel(incident.from)
    const to = from + String(incident.number).length * NUMBER_DIGIT_PX + NUMBER_GAP_PX
    const hasNumber = !numbers.some((it) => it.lane === lane && it.from < to && from < it.to)
    if (hasNumber) numbers.push({ lane, from, to })
    return { incident, lane, last, hasNumber }
  })
  return (
    <div class="incident-picture" aria-hidden="true">
      <div class="lane-names">
        {lanes.map(({ nodes, isMixed }, i) => (
          <p key={i} title={formatNameList(nodes)}>
            {nodes.length > 1
              ? isMixed
                ? `any of ${nodes.length}`
                : `${nodes.length} nodes`
              : (nodes[0] ?? <em>ring</em>)}
          </p>
        ))}
      </div>
      <div class="lane-area" ref={areaRef}>
        {ticks.map(({ time, label }) => (
          <span key={time} class="tick" style={{ left: `${toPixel(time)}px` }}>
            <span>{label}</span>
          </span>
        ))}
        {frames.map(({ incident, lane, last, hasNumber }) => (
          <b
            key={incident.number}
            class={`frame ${getLook(incident).look}${last > lane ? ' joined' : ''}${incident === selected ? ' selected' : ''}`}
            style={{
              ...place(incident.from, incident.to),
              top: `${lane * LANE_PX}px`,
              height: `${(last - lane + 1) * LANE_PX}px`,
            }}
          >
            {hasNumber && incident.number}
          </b>
        ))}
        {lanes.map(({ marks, isMixed }, i) => {
          // Of marks that would cover each other exactly, the most serious is drawn.
          const distinct = Map.groupBy(
            marks,
            ({ incident }) => `${toPixel(incident.from) >> 1} ${toPixel(incident.to) >> 1}`,
          )
          // Short marks are drawn last, so that no long one hides them.
          const drawn = [...distinct.values()]
            .flatMap((same) => same.slice(0, 1))
            .sort(({ incident: a }, { incident: b }) => b.to - b.from - (a.to - a.from))
          return (
            <div key={i} class={isMixed ? 'incident-lane mixed' : 'incident-lane'}>
              {drawn.map(({ incident, isPeer }) => [
                incident.startsAfter !== undefined && (
                  <i
                    key={`before ${incident.number}`}
                    class="unseen"
                    style={place(Date.parse(incident.startsAfter), incident.from)}
                  />
                ),
                <i
                  key={incident.number}
                  class={`${getLook(incident).look}${isPeer ? ' peer' : ''}${incident.end === null || incident.endsLater ? ' open' : ''}`}
                  style={place(incident.from, incident.to)}
                  title={`${incident.number}. ${incident.text}`}
                  onClick={() => onSelect(incident)}
                />,
              ])}
            </div>
          )
        })}
        {cursor !== undefined && cursor >= range.from && cursor <= range.to && (
          <span class="cursor" style={{ left: `${toPixel(cursor)}px` }} />
        )}
      </div>
      <Legend lanes={lanes} />
    </div>
  )
}

/** Has only the marks that the picture has. */
function Legend({ lanes }: Pick<IncidentPictureProps, 'lanes'>) {
  const labels = new Map<string, string>()
  for (const { incident, isPeer } of lanes.flatMap(({ marks }) => marks)) {
    const { look, label } = getLook(incident)
    labels.set(look, label)
    if (isPeer) labels.set('severed peer', 'the other side')
    if (incident.startsAfter !== undefined) labels.set('unseen', 'may have begun')
  }
  return (
    <ul class="legend">
      {[...labels].map(([look, label]) => (
        <li key={look}>
          <i class={look} /> {label}
        </li>
      ))}
    </ul>
  )
}
