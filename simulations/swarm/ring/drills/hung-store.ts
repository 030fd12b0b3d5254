/** Lets the store of one replica hang, built-in or external, while its agent keeps running. */
import { Random } from '../../../../src/base/random.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { RingCluster } from '../ring-cluster.ts'
import { GOSSIP_SPREAD_MS, getFindings } from './agent-verdicts.ts'
import { checkDoctor } from './doctor-checks.ts'
import type { Probes } from './probes.ts'
import { RESTART_TIMEOUT_MS } from './replica-faults.ts'
import { checkSafeStops, listSafeToStop } from './stop-checks.ts'

/** Every drill with external stores has a hang, and one in this many of the others. */
const BUILT_IN_STORE_ONE_IN = 3

/**
 * Requests stops before gossip can know of the hang, and acts on every approval. The doctor must
 * report an external store while it hangs, and at no other time.
 */
export async function checkHungStore(cluster: RingCluster, probes: Probes): Promise<void> {
  const { checks } = cluster
  const { isEphemeral, usesExternalStores } = checks
  const random = Random.from(cluster.seed).fork('hung store')
  if (isEphemeral || (!usesExternalStores && random.int(BUILT_IN_STORE_ONE_IN) > 0)) return
  await cluster.waitFor(() => cluster.isServing, RESTART_TIMEOUT_MS)
  await cluster.advance(GOSSIP_SPREAD_MS)
  checkSilentStores(cluster, [])

  const subject = random.pick(cluster.tokenOwners)
  const rows = checks.getRowStore(subject.hostId)
  const others = listSafeToStop(cluster).filter((host) => host !== subject)
  checks.count('stops beside a hung store', Math.min(1, others.length))
  rows.hangsUntil = Infinity
  await checkSafeStops(cluster, probes, random, others)
  if (usesExternalStores) {
    await cluster.advance(GOSSIP_SPREAD_MS)
    checkSilentStores(cluster, [subject])
    await checkDoctor(cluster, probes)
  }

  rows.hangsUntil = 0
  await cluster.advance(GOSSIP_SPREAD_MS)
  checkSilentStores(cluster, [])
}

function checkSilentStores({ world, checks, members }: RingCluster, hung: VirtualHost[]): void {
  const expected = hung.map(({ name }) => name).join()
  for (const host of members) {
    const findings = getFindings(world, host).filter(({ code }) => code === 'store.silent')
    const reported = findings.map(({ node }) => node).join()
    if (reported !== expected)
      checks.reportViolation('doctor', host, `finds [${reported}] silent, but [${expected}] hangs`)
  }
}
