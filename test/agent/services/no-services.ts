/** Service sources for a fake agent that has no services. */
import type { ServiceSources } from '../../../src/features/services/agent/services.js'

export const noServices: ServiceSources = {
  known: {
    ...{ all: [], version: 1, self: { node: 'n1', dc: 'dc1', dcs: ['dc1', 'dc2'] } },
    warmedUp: Promise.resolve(),
    ...{
      getNodeHost: () => undefined,
      getInstances: () => [],
      waitForChange: () => Promise.resolve(),
    },
  },
  own: { add: () => undefined, remove: () => false, reportStatus: () => false },
}
