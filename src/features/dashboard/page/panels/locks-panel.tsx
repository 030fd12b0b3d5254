/** The held locks with their holders, ages and waiters. Hidden until a lock is first seen. */
import { useRef } from 'preact/hooks'
import { useApi } from '../live/use-api.ts'
import { AgentMessage } from '../message.tsx'
import { formatCoarseAge } from '../format.ts'
import { Table } from '../table.tsx'

const MAX_LOCKS_SHOWN = 20

/** @param time the time of the latest view; the locks are refetched with each view */
export function LocksPanel({ time }: { readonly time: number }) {
  const { data, error } = useApi('GET /v1/locks', {}, time)
  const { locks, next } = data ?? { locks: [], next: null }
  // Once shown, the panel stays, so that the page does not jump each time a lock changes hands.
  const hasSeenLocks = useRef(false)
  hasSeenLocks.current ||= locks.length > 0
  if (!hasSeenLocks.current) return null
  const more = locks.length - MAX_LOCKS_SHOWN
  return (
    <section aria-labelledby="locks-title" class="card">
      <h2 id="locks-title">Locks</h2>
      {error !== undefined && (
        <p class="soft">
          <AgentMessage text={error.message} />
        </p>
      )}
      {data?.locks.length === 0 && <p class="soft">No locks are held.</p>}
      {locks.length > 0 && (
        <>
          <Table
            columns={[
              'Lock',
              'Holder',
              'Acquired',
              ['Fencing token', 'number wide'],
              ['Waiters', 'number'],
              'Note',
            ]}
          >
            {locks
              .slice(0, MAX_LOCKS_SHOWN)
              .map(({ name, holder, since, token, waiting, note }) => (
                <tr key={name}>
                  <th scope="row">{name}</th>
                  <td>{holder.name}</td>
                  <td>{formatCoarseAge(Date.parse(since), time)}</td>
                  <td class="number wide">{token}</td>
                  <td class="number">{waiting === 0 ? '' : waiting}</td>
                  <td>{note}</td>
                </tr>
              ))}
          </Table>
          {more > 0 && (
            <p class="soft">
              {next === null ? more : `Over ${more}`} more. List all with <code>murmur locks</code>.
            </p>
          )}
        </>
      )}
    </section>
  )
}
