/** The service instances, unhealthy ones first. Hidden if there are none. */
import { compareNatural } from '../../../../base/text/natural-order.ts'
import { useApi } from '../live/use-api.ts'
import { Table } from '../table.tsx'

const MAX_INSTANCES_SHOWN = 20
const STATE_CLASSES = { up: '', starting: 'soft', draining: 'soft', failing: 'warn', down: 'warn' }

interface ServicesPanelProps {
  /** The time of the latest view. The services are refetched with each view. */
  readonly time: number
  /** Whether the agent has stopped responding since. */
  readonly isOutdated: boolean
}

export function ServicesPanel({ time, isOutdated }: ServicesPanelProps) {
  const { data } = useApi('GET /v1/services', {}, time)
  if (data === undefined || data.services.length === 0) return null
  const all = [...data.services].sort(
    (a, b) =>
      Number(a.state === 'up') - Number(b.state === 'up') ||
      compareNatural(a.name, b.name) ||
      compareNatural(a.node, b.node),
  )
  const up = all.filter(({ state }) => state === 'up')
  const availableServices = new Set(up.map(({ name }) => name))
  /** Use red only if the service has no healthy instance left; anything else is not urgent. */
  const getStateClass = (name: string, state: keyof typeof STATE_CLASSES): string =>
    STATE_CLASSES[state] === 'warn' && !availableServices.has(name)
      ? 'critical'
      : STATE_CLASSES[state]
  return (
    <section aria-labelledby="services-title" class="card">
      <h2 id="services-title">Services</h2>
      <p class="soft">
        {up.length === all.length ? 'All' : `${up.length} of ${all.length}`} instances{' '}
        {isOutdated ? 'were up when the agent last responded.' : 'are up.'}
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
        {all
          .slice(0, MAX_INSTANCES_SHOWN)
          .map(({ name, id, hostId, state, address, node, tags, words }) => (
            <tr key={`${hostId} ${id}`}>
              <th scope="row">{name}</th>
              <td class={getStateClass(name, state)}>{state}</td>
              <td class="wide">{address}</td>
              <td>{node}</td>
              <td class="wide wraps">{tags.join(' ')}</td>
              <td class="wraps">{words}</td>
            </tr>
          ))}
      </Table>
      {all.length > MAX_INSTANCES_SHOWN && (
        <p class="soft">
          {all.length - MAX_INSTANCES_SHOWN} more. List all with <code>murmur services</code>.
        </p>
      )}
    </section>
  )
}
