/** The held locks with their holders, ages and waiters. Hidden until a lock is first seen. */
import { useRef } from 'preact/hooks'
import { useAnswer } from '../live/use-answer.js'
import { Said } from '../said.js'
import { agoIn } from '../words.js'
import { Table } from '../table.js'

const SHOWN = 20

/** @param time the time of the latest view; the locks are refetched with each view */
export function LocksPanel({ time }: { readonly time: number }) {
  const { answer, refusal } = useAnswer('GET /v1/locks', {}, time)
  const { locks, next } = answer ?? { locks: [], next: null }
  // Once shown, the panel stays, so that the page does not jump each time a lock changes hands.
  const hasSeenLocks = useRef(false)
  hasSeenLocks.current ||= locks.length > 0
  if (!hasSeenLocks.current) return null
  const more = locks.length - SHOWN
  return (
    <section aria-labelledby="locks-title" class="card">
      <h2 id="locks-title">Locks</h2>
      {refusal !== undefined && (
        <p class="soft">
          <Said text={refusal.message} />
        </p>
      )}
      {answer?.locks.length === 0 && <p class="soft">No locks are held.</p>}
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
            {locks.slice(0, SHOWN).map(({ name, holder, since, token, waiting, note }) => (
              <tr key={name}>
                <th scope="row">{name}</th>
                <td>{holder.name}</td>
                <td>{agoIn(Date.parse(since), time)}</td>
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
