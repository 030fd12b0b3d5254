/** A form that looks up the replicas of a key and shows each replica's version of the row. */
import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { EndpointsResponse } from '../../../../client/api/response-schemas.ts'
import { formatRequestError } from '../live/api.ts'
import { useApi } from '../live/use-api.ts'
import { AgentMessage } from '../message.tsx'
import { BatchRow, needsBatch } from './batch-row.tsx'
import { RowVersions } from './row-versions.tsx'
import { getReplicaLiveness } from '../../../../base/store-status.ts'

interface KeyFormProps {
  readonly keyspaces: readonly string[]
  readonly keyspace: string
  readonly onKeyspace: (name: string) => void
  /** The epoch of the ring that is shown; undefined for the present. */
  readonly epoch: number | undefined
  /** The time of the last view. */
  readonly time: number
  readonly onFound: (found: EndpointsResponse | undefined) => void
  /** Shown between the form and the row's versions, so that those do not push it out of view. */
  readonly children: ComponentChildren
}

export function KeyForm(props: KeyFormProps) {
  const { keyspaces, keyspace, epoch, time, onKeyspace, onFound, children } = props
  const [key, setKey] = useState('')
  const [submittedKey, setSubmittedKey] = useState('')
  // Refetched with each view, since the key may move and its replicas may go down or recover.
  const { data, error, isStale } = useApi(
    'GET /v1/endpoints',
    submittedKey === '' ? undefined : { keyspace: keyspace || 'any', key: submittedKey, epoch },
    time,
  )
  // Hide a stale response, so that one key's row is never shown for another key.
  const found = isStale ? undefined : data
  useEffect(() => onFound(found), [found])
  const row = { keyspace, key: submittedKey }
  const Row = needsBatch(row) ? BatchRow : RowVersions
  return (
    <>
      <form
        class="key"
        onSubmit={(event) => {
          event.preventDefault()
          setSubmittedKey(key)
          // Otherwise the lookup would follow whichever keyspace sorts first.
          onKeyspace(keyspace)
        }}
      >
        <label>
          Key{' '}
          <input
            type="search"
            name="key"
            value={key}
            placeholder="user:17"
            autocomplete="off"
            spellcheck={false}
            onInput={(event) => setKey(event.currentTarget.value)}
          />
        </label>
        {keyspaces.length > 0 && (
          <label>
            in{' '}
            <select value={keyspace} onChange={(event) => onKeyspace(event.currentTarget.value)}>
              {keyspaces.map((name) => (
                <option key={name}>{name}</option>
              ))}
            </select>
          </label>
        )}
        <button type="submit">Find</button>
        <output>
          {found &&
            `Replicas of ${submittedKey}: ${found.endpoints.map(formatEndpoint).join(', ')}.`}
          {!isStale && error && <AgentMessage text={formatRequestError(error)} />}
        </output>
      </form>
      {children}
      {found !== undefined && epoch === undefined && keyspaces.includes(keyspace) && (
        <Row key={submittedKey} row={row} time={time} />
      )}
    </>
  )
}

function formatEndpoint({ name, ...replica }: EndpointsResponse['endpoints'][number]): string {
  const liveness = getReplicaLiveness(replica)
  return liveness === 'up' ? name : `${name} (${liveness})`
}
