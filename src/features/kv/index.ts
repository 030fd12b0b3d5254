/** Stores this node's rows: in the built-in key-value store, or in an external one. */
import { getRowsDirectory } from '../../agent/disk/rows-directory.js'
import type { Feature } from '../../agent/feature.js'
import type { KvState } from './agent/kv-sources.js'
import { createKvRoutes } from './agent/routes.js'

export const feature: Feature<KvState> = {
  async check({ kv, dataDir, storage }) {
    if (!kv) return
    const { checkEngineKind } = await import('./agent/open-storage.js')
    await checkEngineKind(
      { directory: getRowsDirectory(dataDir), rebuildSteps: [] },
      storage !== '',
    )
  },

  async open(host) {
    if (host.configuration.externalData) {
      const { openExternalDataPlane } = await import('./agent/open-external.js')
      return openExternalDataPlane(host)
    }
    const { openEmbeddedDataPlane } = await import('./agent/open-embedded.js')
    return openEmbeddedDataPlane(host)
  },

  routes(sources) {
    return createKvRoutes({ ...sources, ...sources.features.find(feature)?.stores })
  },
}
