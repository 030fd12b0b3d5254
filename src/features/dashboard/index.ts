/** Serves the dashboard and the runbook. */
import type { Feature } from '../../agent/feature.js'
import { servePage } from './agent/pages.js'

export const feature: Feature = {
  routes: () => [
    {
      handlers: {
        'GET /': () => servePage('dashboard'),
        'GET /runbook': () => servePage('runbook'),
      },
    },
  ],
}
