/**
 * The last check of some ring-change runs: a datacenter is lost and removed, while the clients of
 * the others keep reading and writing. No write that a survivor holds may become unreadable.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { Random } from '../../../../src/base/random.ts'
import { findUnreadableWrites, listSurvivingWrites, type SurvivingWrite } from './data-loss.ts'
import { checkHealthAfterFailover } from './failover-check.ts'
import { checkAllRowsReadable } from './final-read-checks.ts'
import {
  canRunRemovalEpisode,
  runRemovalEpisode,
  type EpisodeClients,
} from '../datacenter-removal/removal-episode.ts'
import type { RingCluster } from '../ring-cluster.ts'

/** The time allowed for a datacenter to become healthy after its restart. */
const RESTART_TIMEOUT_MS: Millis = 20_000
/** A removal takes up to minutes, which would be too slow to simulate under the heaviest loads. */
const MIN_CLIENT_PAUSE_MS: Millis = 250
const COUNT_BY_OUTCOME = {
  removed: 'datacenters removed',
  recovered: 'rings recovered online',
  kept: 'removals abandoned',
} as const

export async function checkDatacenterRemoval(cluster: RingCluster): Promise<void> {
  const { world, checks, scenario } = cluster
  if (scenario.failover === true && checks.counts['datacenters lost'] > 0)
    await restartFailedDatacenter(cluster)
  if (checks.violations.length > 0) return
  if (!canRunRemovalEpisode(world)) {
    checks.exemptions.allow(
      'a datacenter removal needs a current, healthy ring with tokens in several datacenters',
    )
    return
  }
  await removeDatacenter(cluster)
  if (checks.violations.length === 0) await checkAllRowsReadable(cluster, 'QUORUM')
}

/** The failover check leaves a datacenter down. */
async function restartFailedDatacenter(cluster: RingCluster): Promise<void> {
  const { world, checks } = cluster
  cluster.restartCrashedHosts()
  const isHealthy = (): boolean => cluster.isFullyConverged && canRunRemovalEpisode(world)
  await cluster.waitFor(isHealthy, RESTART_TIMEOUT_MS)
  checkHealthAfterFailover(world, checks)
}

async function removeDatacenter(cluster: RingCluster): Promise<void> {
  const { world, checks, clients } = cluster
  cluster.isIdle = true
  let survivingWrites: readonly SurvivingWrite[] = []
  const episodeClients: EpisodeClients = {
    start: (mayCoordinate) =>
      clients.resume(
        MIN_CLIENT_PAUSE_MS,
        (host) => !cluster.applicationHosts.has(host) && mayCoordinate(host),
      ),
    onLoss: (dc) => {
      if (checks.newest !== undefined)
        survivingWrites = listSurvivingWrites(checks.newest, dc, checks.history, checks.serving)
    },
    stop: () => clients.stop(),
  }
  const random = Random.from(cluster.seed).fork('removal')
  const result = await runRemovalEpisode(world, random, episodeClients, checks.exemptions)
  checks.count(COUNT_BY_OUTCOME[result.outcome])
  for (const violation of result.violations) cluster.reportViolation('removal', violation)
  if (result.outcome === 'kept' || result.violations.length > 0 || checks.newest === undefined)
    return
  for (const { name } of findUnreadableWrites(checks.newest, survivingWrites, checks.serving))
    cluster.reportViolation('removal', `QUORUM can miss ${name}, which a survivor holds`)
}
