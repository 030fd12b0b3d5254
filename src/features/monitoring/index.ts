/** Exposes the metrics of the kernel and of all features to Prometheus. */
import { HttpResponse } from '../../agent/api/http-response.ts'
import type { Handlers } from '../../agent/api/route-handler.ts'
import { unsynchronizedResponse } from '../../agent/api/error-response.ts'
import type { Feature } from '../../agent/feature.ts'
import { isLoopback } from '../../base/address.ts'
import type { MetricRegistry } from './agent/metrics.ts'
import { listScrapeTargets } from './agent/scrape-targets.ts'

/** The members of `Agent` that export its metrics. */
export interface MonitoringFacade {
  /**
   * Returns the text of `GET /metrics`, without request latencies, to append to the application's
   * own metrics. It also works if the API is disabled.
   *
   * @example
   *   response.end((await register.metrics()) + (await agent.metrics()))
   */
  metrics(): Promise<string>
  /**
   * Adds the same metrics to a registry of `@prometheus-io/client` or `prom-client`.
   *
   * @example
   *   import { register } from '@prometheus-io/client'
   *   await agent.registerMetrics(register)
   */
  registerMetrics(registry: MetricRegistry): Promise<void>
}

/** Imported lazily, because most agents are never scraped. */
const loadMetrics = () => import('./agent/metrics.ts')

export const feature: Feature = {
  open({ sources }) {
    const facade: MonitoringFacade = {
      metrics: async () => (await loadMetrics()).renderMetrics(sources),
      registerMetrics: async (registry) => (await loadMetrics()).registerMetrics(sources, registry),
    }
    return { facade }
  },

  routes(sources) {
    const handlers: Partial<Handlers> = {
      'GET /v1/sd': ({ request: { socket } }) => {
        // A Unix socket has no remote address and is always local.
        const from = socket.remoteAddress?.replace(/^::ffff:/, '')
        const isLocal = from === undefined || isLoopback(from)
        // Prometheus would replace its targets with this agent alone. After an error it keeps them.
        if (!sources.knowsCluster()) return unsynchronizedResponse('the other agents')
        return listScrapeTargets(sources.view(), sources.ring(), {
          isLocal,
          isSecure: 'encrypted' in socket,
        })
      },
      'GET /metrics': async () => {
        const { renderMetrics, METRICS_CONTENT_TYPE } = await loadMetrics()
        return new HttpResponse(200, await renderMetrics(sources, sources.throughput), {
          'content-type': METRICS_CONTENT_TYPE,
        })
      },
    }
    return [{ handlers }]
  },
}
