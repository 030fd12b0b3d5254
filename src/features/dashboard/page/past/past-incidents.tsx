/**
 * The cluster's incidents. A request makes the agent ask every member, so one is sent only when the
 * user opens this part, chooses a span or presses the button.
 */
import { useEffect, useState } from 'preact/hooks'
import { formatZonedTime } from '../../../../cli/layout/time-labels.ts'
import { toIncidentList, type IncidentList } from '../../../common/cli/incident-list.ts'
import { IncidentTimeline } from '../incidents/incident-timeline.tsx'
import { callApi, formatRequestError, getAgentTime } from '../live/api.ts'

/** The agent asks others for up to half a minute, and may have to finish earlier requests first. */
const TIMEOUT_MS = 120_000

interface PastIncidentsProps {
  /** In milliseconds; Infinity for all. */
  readonly span: number
  /** The time that the slider has selected. */
  readonly cursor: number | undefined
}

export function PastIncidents({ span, cursor }: PastIncidentsProps) {
  const [list, setList] = useState<IncidentList | undefined>(undefined)
  const [failure, setFailure] = useState('')
  const [isPending, setPending] = useState(true)
  const [refreshCount, setRefreshCount] = useState(0)
  useEffect(() => {
    // An agent runs one survey at a time, so an abandoned one would delay the others.
    const stop = new AbortController()
    const { signal } = stop
    const read = async (): Promise<void> => {
      setPending(true)
      setFailure('')
      try {
        const since = new Date(Math.max(0, getAgentTime() - span)).toISOString()
        const history = await callApi(
          'GET /v1/history',
          { since },
          { signal, timeoutMs: TIMEOUT_MS },
        )
        if (!signal.aborted) setList(toIncidentList(history))
      } catch (error) {
        if (!signal.aborted) setFailure(formatRequestError(error))
      }
      if (!signal.aborted) setPending(false)
    }
    void read()
    return () => stop.abort()
  }, [span, refreshCount])
  return (
    <>
      <p class="buttons">
        <button type="button" onClick={() => !isPending && setRefreshCount(refreshCount + 1)}>
          Refresh
        </button>
        <span role="status">
          {isPending && 'Asking all agents … '}
          {failure !== '' && <span class="critical">Not read: {failure} </span>}
          {list !== undefined && `As of ${formatZonedTime(list.until)}.`}
        </span>
      </p>
      {list !== undefined && <IncidentTimeline list={list} cursor={cursor} />}
    </>
  )
}
