/** The current and previous primary of each PostgreSQL database. Hidden if Patroni is not used. */
import { formatDatabaseName } from '../../../../client/api/database-schemas.ts'
import { useApi } from '../live/use-api.ts'
import { Table } from '../table.tsx'
import { formatCoarseAge } from '../format.ts'

/** @param time the time of the latest view; the databases are refetched with each view */
export function DatabasesPanel({ time }: { readonly time: number }) {
  const { data } = useApi('GET /v1/databases', {}, time)
  if (data === undefined || data.databases.length === 0) return null
  return (
    <section aria-labelledby="databases-title" class="card">
      <h2 id="databases-title">Databases</h2>
      <Table columns={['Database', 'Primary', 'Changed', 'Previous primary']}>
        {data.databases.map((history) => {
          const [last, before] = history.terms
          const name = formatDatabaseName(history)
          const isPrimary = last?.until === null
          const former = isPrimary ? before : last
          return (
            <tr key={name}>
              <th scope="row">{name}</th>
              <td>{isPrimary ? last.primary : <strong class="critical">none</strong>}</td>
              <td>{last && formatCoarseAge(Date.parse(last.until ?? last.since), time)}</td>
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
