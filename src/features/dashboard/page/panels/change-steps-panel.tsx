/** The six steps of the latest ring changes: why each began, and who decided it. */
import type { DisplayEvent } from '../../../../cli/layout/event-text.ts'
import { describeChange } from '../../../common/cli/change-description.ts'
import { isAnyNodeDown, type ChangeSteps } from '../../../common/cli/change-steps.ts'
import { formatTimeOfDay } from '../format.ts'
import type { DashboardView } from '../live/view.ts'

/** After this time, or while a node is down, a completed change is folded. */
const READING_TIME_MS = 10 * 60_000
const MAX_SHOWN = 3

interface ChangeStepsPanelProps {
  /** The running movements first. */
  readonly changes: readonly ChangeSteps[]
  readonly events: readonly DisplayEvent[]
  readonly view: DashboardView
}

export function ChangeStepsPanel({ changes, events, view }: ChangeStepsPanelProps) {
  const now = view.time
  const isAnyDown = isAnyNodeDown(view.status.nodes)
  const shown = changes.filter(({ phase }, i) => i === 0 || phase === 'moving').slice(0, MAX_SHOWN)
  return (
    <>
      {shown.map((change, i) => {
        const { title, steps } = describeChange(change)
        const endedAt = findEndTime(change, events)
        const isFolded =
          change.phase === 'done' && (isAnyDown || now - (endedAt ?? now) >= READING_TIME_MS)
        return (
          <details key={change.id} class="card change-steps" open={i === 0 && !isFolded}>
            <summary>
              {title}
              {endedAt !== undefined && (
                <span class="soft"> (completed at {formatTimeOfDay(endedAt, now)})</span>
              )}
            </summary>
            <ol>
              {steps.map((step) => (
                <li key={step.title} class={step.isObserved ? undefined : 'soft'}>
                  <strong>{step.title}:</strong> {step.text}
                  {step.details !== undefined && <p class="soft">{step.details}</p>}
                </li>
              ))}
            </ol>
          </details>
        )
      })}
    </>
  )
}

/** The page may have been opened long after the change, so the time comes from the agent's event. */
function findEndTime({ result }: ChangeSteps, events: readonly DisplayEvent[]): number | undefined {
  const end =
    result &&
    events.findLast(({ event, epoch }) => event === 'ring.changed' && epoch === result.epoch)
  return end && Date.parse(end.time)
}
