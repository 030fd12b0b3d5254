/** A form that looks up the replicas of a key and shows each replica's version of the row. */
import { useEffect, useState } from 'preact/hooks'
import type { EndpointsAnswer } from '../../client/answers.js'
import { sayFailure } from '../live/api.js'
import { useAnswer } from '../live/use-answer.js'
import { Said } from '../said.js'
import { RowVersions } from './row-versions.js'

interface KeyFormProps {
  readonly keyspaces: readonly string[]
  readonly keyspace: string
  readonly onKeyspace: (name: string) => void
  /** The time of the last view. */
  readonly time: number
  readonly onFound: (found: EndpointsAnswer | undefined) => void
}

export function KeyForm({ keyspaces, keyspace, time, onKeyspace, onFound }: KeyFormProps) {
  const [key, setKey] = useState('')
  const [sought, setSought] = useState('')
  // Refetched with each view, since the key may move and its replicas may go down or recover.
  const { answer, refusal, isLate } = useAnswer(
    'GET /v1/endpoints',
    sought === '' ? undefined : { keyspace: keyspace || 'any', key: sought },
    time,
  )
  // Hide a stale response, so that one key's row is never shown for another key.
  const found = isLate ? undefined : answer
  useEffect(() => onFound(found), [found])
  const row = { keyspace, key: sought }
  return (
    <>
      <form
        class="key"
        onSubmit={(event) => {
          event.preventDefault()
          setSought(key)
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
          {found && `Replicas of ${sought}: ${found.endpoints.map(sayEndpoint).join(', ')}.`}
          {!isLate && refusal && <Said text={sayFailure(refusal)} />}
        </output>
      </form>
      {found !== undefined && keyspaces.includes(keyspace) && <RowVersions row={row} time={time} />}
    </>
  )
}

function sayEndpoint({ name, liveness }: EndpointsAnswer['endpoints'][number]): string {
  return liveness === 'up' ? name : `${name} (${liveness})`
}
