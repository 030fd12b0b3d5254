/** Blocks the port of one external store, which still reaches its agent, its disk and its peers. */
import { Random } from '../../../../src/base/random.ts'
import type { RingCluster } from '../ring-cluster.ts'
import { GOSSIP_SPREAD_MS } from './agent-verdicts.ts'
import { findKeyPerRange, listRequests, type Probes } from './probes.ts'
import { checkSafeStops, checkStopSafety, listSafeToStop } from './stop-checks.ts'

/** Lets the writes of one other store meet the fault, and then acts on approved stops and `mayFail`. */
export async function checkUnreachableStore(cluster: RingCluster, probes: Probes): Promise<void> {
  const { checks } = cluster
  if (!checks.usesExternalStores || checks.newest === undefined) return
  const random = Random.from(cluster.seed).fork('unreachable store')
  const [subject, witness] = random.sample(cluster.tokenOwners, 2)
  if (subject === undefined || witness === undefined) return
  const rows = checks.getRowStore(subject.hostId)
  const others = listSafeToStop(cluster).filter((host) => host !== subject && !host.isTieBreaker)
  rows.isStoreUnreachable = true
  await probes.send(listRequests(witness, findKeyPerRange(checks.newest, 'probe'), 'QUORUM'))
  await cluster.advance(GOSSIP_SPREAD_MS)
  // One candidate, so that a ring of three has a coordinator left that needs the blocked port.
  await checkSafeStops(cluster, probes, random, random.sample(others, Math.min(1, others.length)), {
    avoided: [subject],
  })
  await checkStopSafety(cluster, probes, random, subject)
  rows.isStoreUnreachable = false
  await cluster.advance(GOSSIP_SPREAD_MS)
}
