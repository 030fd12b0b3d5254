/** A form that finds the replicas of a key, and shows which version of its row each of them has. */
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
  // Asked for with each view: the key may move, and its nodes go down and come back.
  const { answer, refusal, isLate } = useAnswer(
    'GET /v1/endpoints',
    sought === '' ? undefined : { keyspace: keyspace || 'any', key: sought },
    time,
  )
  // Nothing in between, so that the row of one key is never shown as that of the next.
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
