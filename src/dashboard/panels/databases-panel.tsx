/** Which PostgreSQL takes writes, and why the one before does not. Without Patroni nothing is shown. */
import { databaseName } from '../../client/database-answers.js'
import { useAnswer } from '../live/use-answer.js'
import { Table } from '../table.js'
import { agoIn } from '../words.js'

/** @param time of the last view: the databases are asked for with each view */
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
