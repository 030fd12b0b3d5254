/** Says that the agent has refused a change because its preview was outdated, and what changed. */
import { useLayoutEffect, useRef } from 'preact/hooks'
import { toSentence } from '../../../../base/text/sentence.ts'
import type { HistoryEntry } from '../past/history.ts'

export interface OutdatedPreview {
  /** The agent's reason. */
  readonly why: string
  /** The time of the last event before that preview, in epoch milliseconds. */
  readonly after: number
}

interface OutdatedNoticeProps {
  readonly outdated: OutdatedPreview
  readonly entries: readonly HistoryEntry[]
  /** The dialog's progress. What it shows below the notice may push that out of view. */
  readonly stage: unknown
}

const MAX_CHANGES_SHOWN = 5
const CHANGE_EVENTS = /^(ring\.changed|member\.(up|down|left|removed))$/

export function OutdatedNotice({ outdated, entries, stage }: OutdatedNoticeProps) {
  const noticeRef = useRef<HTMLDivElement>(null)
  useLayoutEffect(() => noticeRef.current?.scrollIntoView({ block: 'center' }), [stage])
  const changes = entries.filter(
    ({ time, event }) => time > outdated.after && CHANGE_EVENTS.test(event),
  )
  return (
    <div ref={noticeRef} class="outdated-preview">
      <p class="critical">
        <strong>Not submitted.</strong> {toSentence(outdated.why)}
      </p>
      <ul aria-label="Since that preview">
        {changes.length > MAX_CHANGES_SHOWN && (
          <li>{changes.length - MAX_CHANGES_SHOWN} earlier changes, and then:</li>
        )}
        {changes.slice(-MAX_CHANGES_SHOWN).map(({ id, phrase, details }) => (
          <li key={id}>{details === '' ? phrase : `${phrase}, ${details}`}</li>
        ))}
      </ul>
      <p>Read the new preview, and confirm again.</p>
    </div>
  )
}
