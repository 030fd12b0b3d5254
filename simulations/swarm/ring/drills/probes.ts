/** Finds out what works in a cluster by trying it, as its clients and its operator would. */
import type { ConsistencyLevel } from '../../../../src/base/settings/consistency-level.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import { getTokenRing } from '../../../../src/cluster/plan/layout.ts'
import type { RingRecord } from '../../../../src/cluster/record/record.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import { CLIENT_TIMEOUT_MS, type OperationKind } from '../simulated-parts/clients.ts'
import { acquireLock } from '../checkers/failover-check.ts'
import type { RingCluster } from '../ring-cluster.ts'

/** The time for a lock or a change of a setting, which may need several ballots. */
const CONSENSUS_TIMEOUT_MS: Millis = 10_000
const POLL_INTERVAL_MS: Millis = 50
/** A range that none of this many keys falls into is not probed. */
const MAX_KEY_CANDIDATES = 20_000
/** Above the request IDs of the failover check. */
const FIRST_CLAIM = 100

export interface RowRequest {
  readonly coordinator: VirtualHost
  readonly kind: OperationKind
  readonly key: string
  readonly level: ConsistencyLevel
  /** The size to which a written value is padded. */
  readonly valueBytes?: number
}

/** What an episode of a drill works with. */
export interface EpisodeSite {
  readonly cluster: RingCluster
  readonly probes: Probes
  readonly random: Random
}

export class Probes {
  private readonly cluster: RingCluster
  private readonly random: Random
  /** Makes the name of each lock and setting unique. */
  private sequence = FIRST_CLAIM

  constructor(cluster: RingCluster, random: Random) {
    this.cluster = cluster
    this.random = random
  }

  /**
   * Picks a coordinator in each datacenter with replicas. As a load balancer would, it avoids nodes
   * that do not respond.
   */
  pickCoordinators(excluded: readonly VirtualHost[] = []): VirtualHost[] {
    const candidates = this.cluster.tokenOwners.filter((host) => {
      const { hangsUntil, storeOutage } = this.cluster.checks.getRowStore(host.hostId)
      const isResponsive = hangsUntil <= this.cluster.world.now && storeOutage === undefined
      return isResponsive && host.node?.trusted === true && !excluded.includes(host)
    })
    return [...Map.groupBy(candidates, ({ dc }) => dc).values()].map((all) => this.random.pick(all))
  }

  /**
   * Sends the requests at once.
   * @returns those that failed
   */
  async send(requests: readonly RowRequest[]): Promise<RowRequest[]> {
    const { cluster } = this
    const succeeded = new Set<RowRequest>()
    let pending = requests.length
    for (const request of requests)
      cluster.clients.sendOnce(request.coordinator, request.kind, request, (outcome) => {
        pending--
        if (outcome.kind !== 'failed') succeeded.add(request)
      })
    await cluster.waitFor(() => pending === 0, CLIENT_TIMEOUT_MS, POLL_INTERVAL_MS)
    return requests.filter((request) => !succeeded.has(request))
  }

  /** @returns the name of the lock, which stays held; undefined if it was not granted */
  async acquireLock(
    host: VirtualHost,
    timeout = CONSENSUS_TIMEOUT_MS,
  ): Promise<string | undefined> {
    const { world, checks } = this.cluster
    const claim = this.sequence++
    checks.combinations.record('lock')
    if (await acquireLock(world, host, claim, timeout)) return `lock${claim}`
    world.sendCommand(host, { kind: 'lock.release', claims: [claim] })
    return undefined
  }

  /** @returns whether the ring agreed on a new setting */
  changeSetting(host: VirtualHost): Promise<boolean> {
    const { cluster } = this
    const change = { kind: 'configure', name: `app.probe${this.sequence++}`, value: '1' } as const
    cluster.checks.combinations.record('configure')
    cluster.world.sendCommand(host, { kind: 'intend', change })
    const hasSetting = (): boolean =>
      host.node?.record?.record.config.some(({ name }) => name === change.name) === true
    return cluster.waitFor(hasSetting, CONSENSUS_TIMEOUT_MS)
  }
}

/** Returns a write and a read of each key. */
export function listRequests(
  coordinator: VirtualHost,
  keys: readonly string[],
  level: ConsistencyLevel,
): RowRequest[] {
  return keys.flatMap((key) => [
    { coordinator, kind: 'write', key, level } as const,
    { coordinator, kind: 'read', key, level } as const,
  ])
}

/** Returns one key in each range of the ring, except in tiny ones. */
export function findKeyPerRange(record: RingRecord, prefix: string): string[] {
  const ring = getTokenRing(record)
  const keys = new Map<number, string>()
  for (let i = 0; i < MAX_KEY_CANDIDATES && keys.size < ring.size; i++) {
    const position = ring.findKey(`${prefix}${i}`)
    if (!keys.has(position)) keys.set(position, `${prefix}${i}`)
  }
  return [...keys.values()]
}

export function describeRequest({ coordinator, kind, key, level }: RowRequest): string {
  return `a ${kind} of ${key} at ${level} through ${coordinator.name}`
}
