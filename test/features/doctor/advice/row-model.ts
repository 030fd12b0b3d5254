/**
 * Models which version of some sample rows each disk holds. All rows are rewritten repeatedly at
 * QUORUM when possible, so a replica that is down soon becomes stale.
 */
import type { HostId } from '../../../../src/gossip/identity.ts'
import { computeKeyReplicaSets } from '../../../../src/reports/served-ranges.ts'
import type { RingRecord } from '../../../../src/cluster/record/record.ts'
import { getKeyspaceLabel, majority } from '../../../../src/cluster/record/record.ts'
import { getTokenRing } from '../../../../src/cluster/plan/layout.ts'
import type { Token } from '../../../../src/ring/token.ts'
import type { VirtualHost } from '../../../../simulations/engine/host.ts'
import type { World } from '../../../../simulations/engine/world.ts'

/** Only every nth token gets a sample row. */
const TOKENS_PER_ROW = 4

interface Row {
  readonly token: Token
  /** The last version acknowledged to a client. */
  acknowledged: number
  /** The stored version, by the host ID of the disk. */
  readonly versionByDisk: Map<HostId, number>
}

export class RowModel {
  private readonly world: World
  private readonly rows: readonly Row[]
  /** Rows for which a quorum read missed the last acknowledged version. */
  private readonly staleAtQuorum = new Set<Row>()

  /** Initially every replica holds the current version of its rows, unless its disk is stale. */
  constructor(world: World) {
    this.world = world
    const record = this.newestRecord()
    if (record === undefined || record.keyspaces.length === 0) {
      this.rows = []
      return
    }
    const ring = getTokenRing(record)
    const tokens = Array.from({ length: ring.size }, (_, i) => ring.tokenAt(i))
    const staleDisks = new Set(
      this.runningHosts().flatMap((host) =>
        host.node?.ringView().votes === false ? [host.hostId] : [],
      ),
    )
    this.rows = tokens
      .filter((_, i) => i % TOKENS_PER_ROW === 0)
      .map((token) => {
        const replicas =
          computeKeyReplicaSets([record], firstReplicationLabel(record), token)?.reads ?? []
        const versions = replicas.map((id) => [id, staleDisks.has(id) ? 0 : 1] as const)
        return { token, acknowledged: 1, versionByDisk: new Map(versions) }
      })
  }

  /**
   * Writes each row once.
   * @returns the number of successful writes
   */
  write(): number {
    const record = this.newestRecord()
    if (record === undefined) return 0
    const coordinators = this.runningHosts().filter(({ node }) => node?.ringView().votes === true)
    return this.rows.filter((row) =>
      coordinators.some((coordinator) =>
        this.tryQuorumWrite(row, record, coordinator, coordinators),
      ),
    ).length
  }

  /** Counts the rows whose acknowledged version is on no disk, or was missed by a quorum read. */
  countLostRows(): number {
    const disks = new Set(this.world.hosts.map(({ hostId }) => hostId))
    return this.rows.filter((row) => {
      const isStored = [...row.versionByDisk].some(
        ([id, version]) => disks.has(id) && version === row.acknowledged,
      )
      return !isStored || this.staleAtQuorum.has(row)
    }).length
  }

  private tryQuorumWrite(
    row: Row,
    record: RingRecord,
    coordinator: VirtualHost,
    coordinators: readonly VirtualHost[],
  ): boolean {
    const replicaSets = computeKeyReplicaSets([record], firstReplicationLabel(record), row.token)
    if (replicaSets === undefined) return false
    const reached = new Set(
      coordinators
        .filter((host) => host === coordinator || this.world.network.passes(coordinator, host))
        .map(({ hostId }) => hostId),
    )
    const hasQuorum = (set: readonly HostId[]): boolean =>
      set.filter((id) => reached.has(id)).length >= majority(set.length)
    if (![...replicaSets.writes, replicaSets.reads].every(hasQuorum)) return false
    const readVersions = replicaSets.reads.map((id) =>
      reached.has(id) ? (row.versionByDisk.get(id) ?? 0) : 0,
    )
    if (Math.max(...readVersions) < row.acknowledged) this.staleAtQuorum.add(row)
    row.acknowledged++
    for (const id of replicaSets.writes.flat())
      if (reached.has(id)) row.versionByDisk.set(id, row.acknowledged)
    return true
  }

  private runningHosts(): readonly VirtualHost[] {
    return this.world.hosts.filter(({ node }) => node !== undefined)
  }

  private newestRecord(): RingRecord | undefined {
    const records = this.runningHosts().flatMap(({ node }) => node?.record?.record ?? [])
    return records.sort((a, b) => b.generation - a.generation || b.epoch - a.epoch)[0]
  }
}

function firstReplicationLabel({ keyspaces }: RingRecord): string {
  return keyspaces.map(getKeyspaceLabel)[0] ?? ''
}
