/** Creates what route handlers, the doctor and the metrics read of an agent. */
import { resolve } from 'node:path'
import type { Millis } from '../../base/machine.ts'
import { Throughput } from '../api/responses/throughput.ts'
import { LiveSettings } from '../configuration/live-settings.ts'
import { getManagedKeyringPath } from '../configuration/managed-keyring.ts'
import type { AgentSources, FeatureState, Host } from '../feature.ts'
import type { CoreComponents } from './components.ts'
import type { JoinStatus, JoinStatusDeps } from './join-status.ts'

/** What an agent learns of its network besides gossip: by lookups, probes and counters. */
export type Surroundings = Pick<
  AgentSources,
  'view' | 'getConnectResult' | 'addSeeds' | 'traffic'
> &
  Pick<JoinStatusDeps, 'listSeeds' | 'areSeedsResolved'> & { readonly stopLookups: () => void }

interface AgentSourcesDeps extends Pick<
  AgentSources,
  'journal' | 'safeStop' | 'command' | 'stop' | 'getKnownRequests'
> {
  readonly joinStatus: JoinStatus
  readonly emit: Host['emit']
  readonly getSurroundings: () => Surroundings
  readonly getUptimeMs: () => Millis
  readonly findHook: <Name extends keyof FeatureState>(name: Name) => FeatureState[Name] | undefined
}

export function createAgentSources(
  { api, build, configuration, features, log, node, scopes }: CoreComponents,
  { joinStatus, emit, getSurroundings, getUptimeMs, findHook, ...parts }: AgentSourcesDeps,
): AgentSources {
  const initialSettings = { ...configuration, logLevel: log.level ?? configuration.logLevel }
  return {
    ...parts,
    scope: scopes.features,
    features,
    throughput: new Throughput(),
    view: (only) => getSurroundings().view(only),
    record: () => node.namedRecord,
    history: () => node.records,
    ring: () => node.lazyRingView(),
    notInRingFinding: () => joinStatus.findReasonNotInRing(),
    knowsCluster: () => node.knowsCluster,
    evidence: (hostId) => node.evidence(hostId),
    getConnectResult: (hostId) => getSurroundings().getConnectResult(hostId),
    lockTtl: configuration.lockTtl,
    readiness: () => joinStatus.getReadiness(),
    heldLocks: () => findHook('getHeldLocks')?.() ?? { count: 0, names: [] },
    fetchHighestToken: () => findHook('fetchHighestToken')?.() ?? Promise.resolve(0),
    log,
    settings: new LiveSettings(
      initialSettings,
      {
        logLevel: log.level && ((level) => (log.level = level)),
        streamThroughput:
          configuration.kv || configuration.externalData
            ? (rate) => findHook('dataPlane')?.setStreamingRate(rate)
            : undefined,
      },
      (change) => emit('agent.configured', change),
    ),
    streams: configuration.apiStreams,
    dataPlane: () => findHook('dataPlane'),
    traffic: () => getSurroundings().traffic(),
    listSeeds: () => {
      const known = getSurroundings().listSeeds()
      const untried = configuration.seeds.filter((seed) => known.every((it) => it.seed !== seed))
      return [
        ...known,
        ...untried.map((seed) => ({ seed, addresses: [], problem: 'not resolved yet' })),
      ]
    },
    addSeeds: (seeds) => getSurroundings().addSeeds(seeds),
    auditOperatorAction: ({ by, request, requestId, body, status }) =>
      emit('operator.acted', { by, request, requestId, wish: body, status }),
    certificateExpiry: () => api?.certificate?.expiresAt,
    keyring: configuration.keyring === '' ? undefined : resolve(configuration.keyring),
    ownKeys: configuration.keyring === getManagedKeyringPath(configuration.dataDir),
    tokensFile: configuration.tokensFile === '' ? undefined : resolve(configuration.tokensFile),
    release: build.version,
    uptime: () => getUptimeMs() / 1000,
  }
}
