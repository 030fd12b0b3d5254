/** Stores this node's rows: in the built-in key-value store, or in an external one. */
import { getRowsDirectory } from '../../agent/disk/rows-directory.ts'
import type { Feature } from '../../agent/feature.ts'
import type { KvState } from './agent/kv-sources.ts'
import { createKvRoutes } from './agent/routes.ts'

export const feature: Feature<KvState> = {
  async check({ kv, dataDir, storage }) {
    if (!kv) return
    const { checkEngineKind } = await import('./agent/open-storage.ts')
    await checkEngineKind(
      { directory: getRowsDirectory(dataDir), rebuildSteps: [] },
      storage !== '',
    )
  },

  async open(host) {
    if (host.configuration.externalData) {
      const { openExternalDataPlane } = await import('./agent/external/open-external.ts')
      return openExternalDataPlane(host)
    }
    const { openEmbeddedDataPlane } = await import('./agent/open-embedded.ts')
    return openEmbeddedDataPlane(host)
  },

  routes(sources) {
    return createKvRoutes({ ...sources, ...sources.features.find(feature)?.stores })
  },
}
