/** The current and previous primary of each PostgreSQL database. Hidden if Patroni is not used. */
import { databaseName } from '../../client/database-answers.js'
import { useAnswer } from '../live/use-answer.js'
import { Table } from '../table.js'
import { agoIn } from '../words.js'

/** @param time the time of the latest view; the databases are refetched with each view */
export function DatabasesPanel({ time }: { readonly time: number }) {
  const { answer } = useAnswer('GET /v1/databases', {}, time)
  if (answer === undefined || answer.databases.length === 0) return null
  return (
    <section aria-labelledby="databases-title" class="card">
      <h2 id="databases-title">Databases</h2>
      <Table columns={['Database', 'Primary', 'Changed', 'Previous primary']}>
        {answer.databases.map((story) => {
          const [last, before] = story.terms
          const name = databaseName(story)
          const isPrimary = last?.until === null
          const former = isPrimary ? before : last
          return (
            <tr key={name}>
              <th scope="row">{name}</th>
              <td>{isPrimary ? last.primary : <strong class="grave">none</strong>}</td>
              <td>{last && agoIn(Date.parse(last.until ?? last.since), time)}</td>
              <td class="wraps">
                {former &&
                  `${former.primary} (${former.silentSince === null ? 'stepped down' : 'stopped responding'})`}
              </td>
            </tr>
          )
        })}
      </Table>
    </section>
  )
}
