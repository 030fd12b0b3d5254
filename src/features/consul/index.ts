/** The Consul-compatible API, and the history of the databases that Patroni manages with it. */
import { OperatorError } from '../../agent/failure.ts'
import type { Handlers } from '../../agent/api/route-handler.ts'
import type { Configuration } from '../../agent/configuration/configuration.ts'
import type { Feature, Host } from '../../agent/feature.ts'
import { isBeyondLoopback, isUnauthenticatedApi } from '../../agent/health/unauthenticated-api.ts'
import { splitValidAddress } from '../../agent/net/advertised-address.ts'
import { resolveHost } from '../../agent/net/sockets.ts'
import { joinAddress } from '../../base/address.ts'
import { msg, setting } from '../../base/text/message.ts'
import { feature as locksFeature } from '../locks/index.ts'
import { feature as servicesFeature } from '../services/index.ts'
import { readPrimaryTerms } from './agent/consul-store.ts'
import { serveDatabaseHistories, serveDatabaseHistory } from './agent/database-history.ts'
import type { ConsulListener } from './agent/listener.ts'
import type { ConsulSources } from './agent/request-handler.ts'

/** End of the warning logged if other hosts can reach the API, which does not support HTTPS. */
const PLAIN_HTTP_WARNING =
  'accepts API tokens over plain HTTP, so they can be read on the network. ' +
  'Bind it to 127.0.0.1 and point each Patroni at its local agent.'

export const feature: Feature<ConsulListener> = {
  async check(configuration) {
    const [host, port] = splitValidAddress(configuration.consul)
    checkExposure(joinAddress(await resolveHost(host, 'consul'), port), configuration)
  },

  async listen({ configuration, log, scope, access, checksUsers, host: started }) {
    const [host, port] = splitValidAddress(configuration.consul)
    const { openConsul } = await import('./agent/listener.ts')
    const sources = started.then(createConsulSources)
    const listener = await openConsul(scope, { host, port }, sources, { access, checksUsers })
    const { address } = listener
    if (access !== undefined && isBeyondLoopback(address))
      log.say('warn', `The Consul-compatible API at ${address} ${PLAIN_HTTP_WARNING}`)
    checkExposure(address, configuration)
    return listener
  },

  // The history is stored by the lock voters, so an agent can serve it without the listener.
  routes(sources) {
    const { locks } = sources.features.get(locksFeature)
    const withTerms = { ...sources, primaries: () => readPrimaryTerms(locks) }
    const handlers: Partial<Handlers> = {
      'GET /v1/databases': () => serveDatabaseHistories(withTerms),
      'GET /v1/databases/:name': ({ params }) => serveDatabaseHistory(params.name, withTerms),
    }
    return [{ handlers }]
  },

  findings({ features }, { found }) {
    const outage = found.find(({ code }) => code === 'locks.frozen' || code === 'locks.resting')
    return features.get(feature).findUnwritableDatabases(outage)
  },
}

function checkExposure(address: string, configuration: Configuration): void {
  if (isUnauthenticatedApi(address, configuration) && !configuration.apiOpen)
    throw new OperatorError(
      'consul.open',
      `The Consul-compatible API at ${address} has no authentication: ` +
        'anyone who can reach it could change the PostgreSQL primary.',
      msg`Bind it to 127.0.0.1 and point each Patroni at its local agent, or set
          ${setting('tokensFile')}.`,
    )
}

function createConsulSources(host: Host): ConsulSources {
  const { features } = host.sources
  const { locks } = features.get(locksFeature)
  return { host, locks, services: features.get(servicesFeature).services }
}
