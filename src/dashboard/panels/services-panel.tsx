/** The service instances, unhealthy ones first. Hidden if there are none. */
import { natural } from '../../base/natural.js'
import { useAnswer } from '../live/use-answer.js'
import { Table } from '../table.js'

const SHOWN = 20
const LOOKS = { up: '', starting: 'soft', draining: 'soft', failing: 'warn', down: 'warn' }

/** @param time the time of the latest view; the services are refetched with each view */
export function ServicesPanel({ time }: { readonly time: number }) {
  const { answer } = useAnswer('GET /v1/services', {}, time)
  if (answer === undefined || answer.services.length === 0) return null
  const all = [...answer.services].sort(
    (a, b) =>
      Number(a.state === 'up') - Number(b.state === 'up') ||
      natural(a.name, b.name) ||
      natural(a.node, b.node),
  )
  const up = all.filter(({ state }) => state === 'up')
  const living = new Set(up.map(({ name }) => name))
  /** Use red only if the service has no healthy instance left; anything else is not urgent. */
  const lookOf = (name: string, state: keyof typeof LOOKS): string =>
    LOOKS[state] === 'warn' && !living.has(name) ? 'grave' : LOOKS[state]
  return (
    <section aria-labelledby="services-title" class="card">
      <h2 id="services-title">Services</h2>
      <p class="soft">
        {up.length === all.length
          ? 'All instances are up.'
          : `${up.length} of ${all.length} instances are up.`}
      </p>
      <Table
        columns={[
          'Service',
          'State',
          ['Address', 'wide'],
          'Node',
          ['Tags', 'wide'],
          'Check output',
        ]}
      >
        {all.slice(0, SHOWN).map(({ name, id, hostId, state, address, node, tags, words }) => (
          <tr key={`${hostId} ${id}`}>
            <th scope="row">{name}</th>
            <td class={lookOf(name, state)}>{state}</td>
            <td class="wide">{address}</td>
            <td>{node}</td>
            <td class="wide wraps">{tags.join(' ')}</td>
            <td class="wraps">{words}</td>
          </tr>
        ))}
      </Table>
      {all.length > SHOWN && (
        <p class="soft">
          {all.length - SHOWN} more. List all with <code>murmur services</code>.
        </p>
      )}
    </section>
  )
}
