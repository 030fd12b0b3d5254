/** Combines a fake agent with the real features, so that a test can serve the whole API. */
import { getRecentActivity } from '../../src/agent/api/responses/ring-reports.ts'
import type { ApiSources } from '../../src/agent/api/sources.ts'
import { Throughput } from '../../src/agent/api/responses/throughput.ts'
import type { AgentSources } from '../../src/agent/feature.ts'
import { LoadedFeatures } from '../../src/agent/loaded-features.ts'
import { checkNotJoined } from '../../src/reports/no-ring.ts'
import { SafeStop } from '../../src/stops/safe-stop.ts'
import { feature as dashboard } from '../../src/features/dashboard/index.ts'
import { feature as doctor } from '../../src/features/doctor/index.ts'
import { feature as history } from '../../src/features/history/index.ts'
import type { RowStores } from '../../src/features/kv/agent/kv-sources.ts'
import { feature as kv } from '../../src/features/kv/index.ts'
import { FEATURES } from '../../src/features/list.ts'
import type { AgentLocks } from '../../src/features/locks/agent/locks.ts'
import { feature as locks } from '../../src/features/locks/index.ts'
import { feature as monitoring } from '../../src/features/monitoring/index.ts'
import type { ServiceSources } from '../../src/features/services/agent/services.ts'
import { feature as services } from '../../src/features/services/index.ts'
import { feature as sharding } from '../../src/features/sharding/index.ts'
import { createTestScope } from './test-scope.ts'

/** The kernel's state, and the components of the features. */
export interface FakeSources
  extends
    Omit<
      ApiSources,
      | 'scope'
      | 'history'
      | 'dataPlane'
      | 'heldLocks'
      | 'fetchHighestToken'
      | 'notInRingFinding'
      | 'knowsCluster'
      | 'safeStop'
      | 'listSeeds'
      | 'getKnownRequests'
    >,
    RowStores {
  readonly cleanedEpoch?: number
  /** By default, no other node responds. */
  readonly safeStop?: ApiSources['safeStop']
  readonly locks: AgentLocks
  readonly services: ServiceSources
}

export function withFeatures(fake: FakeSources): AgentSources {
  const features = new LoadedFeatures(
    [kv, locks, services, sharding, doctor, monitoring, history, dashboard],
    FEATURES.filter(({ name }) => name === 'consul'),
  )
  features.setState(kv, { stores: fake })
  features.setState(locks, {
    locks: fake.locks,
    readClusterTime: () => 0,
    api: '127.0.0.1:0',
    holderWatch: undefined,
  })
  features.setState(services, { services: fake.services })
  features.setState(sharding, { getGroups: () => [] })
  return {
    ...fake,
    scope: createTestScope(),
    features,
    throughput: new Throughput(),
    history: () => fake.ring().history,
    safeStop:
      fake.safeStop ??
      new SafeStop({
        self: () => fake.view().self,
        view: () => fake.view(),
        ring: () => fake.ring(),
        recent: () => getRecentActivity(fake),
        isStopping: () => false,
        servesCoordinator: () => true,
        probeStore: () => Promise.resolve(true),
        call: () => Promise.reject(new Error('there is no other agent')),
      }),
    notInRingFinding: () => checkNotJoined(fake.view(), fake.ring()),
    knowsCluster: () => true,
    listSeeds: () =>
      fake
        .view()
        .seeds.map(({ address }) => ({ seed: address, addresses: [address], problem: undefined })),
    getKnownRequests: () => undefined,
    fetchHighestToken: () => Promise.resolve(0),
    heldLocks: () => ({ count: fake.locks.size, names: fake.locks.listHeldNames(10) }),
    dataPlane: () =>
      (fake.kv ?? fake.externalStore ?? fake.triggerRepair) && {
        isExternal: fake.externalStore !== undefined,
        replicaState: 'serving',
        isSnapshotRunning: false,
        cleanedEpoch: fake.cleanedEpoch ?? 0,
      },
  }
}
