/** Checks that state returns to its level: after quiet days, an old cluster is as small as a young one. */
import type { LivingCluster } from '../living-cluster.js'
import { measureState, type StateSizes } from './state-sizes.js'

/** A collection may vary by this factor and this number of entries, for example with the ring's layout. */
const TOLERANCE = { factor: 2, entries: 16 }

/** Returns the largest size of each collection at any agent. */
export function measureLevel({ agents, ring }: LivingCluster): StateSizes {
  const level: StateSizes = new Map()
  for (const host of agents)
    for (const [name, size] of measureState(host, ring.checks.getRowStore(host.hostId)))
      level.set(name, Math.max(size, level.get(name) ?? 0))
  return level
}

/** @param young the level of the same cluster before its routine */
export function checkLevel(cluster: LivingCluster, young: StateSizes): void {
  const { ring } = cluster
  checkMemberTables(cluster)
  const { unrepairedRows, rowsAtFormerReplicas } = ring.checks.replicas
  for (const row of [...unrepairedRows, ...rowsAtFormerReplicas].slice(0, 1))
    ring.reportViolation('level', row)
  const grown = [...measureLevel(cluster)].flatMap(([name, size]) => {
    const before = young.get(name) ?? 0
    const isLevel = size <= TOLERANCE.factor * before + TOLERANCE.entries
    return isLevel ? [] : `${name} has grown from ${before} to ${size} entries`
  })
  if (grown.length > 0) ring.reportViolation('level', grown.join('; '))
}

/** An agent may list only running members, and those that the ring has removed. */
function checkMemberTables({ agents, ring, world }: LivingCluster): void {
  const { checks } = ring
  const running = new Set(world.live.map(({ hostId }) => hostId))
  const removed = new Set(
    checks.newest?.banned.flatMap(({ hostId, as }) => (as === 'left' ? [] : hostId)),
  )
  for (const host of agents)
    for (const { hostId, name } of host.node?.view(world.readClock(host)).members ?? []) {
      if (running.has(hostId)) continue
      if (removed.has(hostId) && checks.exemptions.allow('a removed node stays banned for good'))
        continue
      return checks.reportViolation('level', host, `still lists ${name}`)
    }
}
