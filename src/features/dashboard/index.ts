/** Serves the dashboard and the runbook. */
import type { Feature } from '../../agent/feature.ts'
import { servePage } from './agent/pages.ts'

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
