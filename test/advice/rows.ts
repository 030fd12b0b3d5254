/**
 * Models which version of some sample rows each disk holds. All rows are rewritten repeatedly at
 * QUORUM when possible, so a replica that is down soon becomes stale.
 */
import type { HostId } from '../../src/gossip/identity.js'
import { computeKeyReplicaSets } from '../../src/cluster/reports/served-ranges.js'
import type { RingRecord } from '../../src/cluster/record/record.js'
import { getKeyspaceLabel, majority } from '../../src/cluster/record/record.js'
import { getTokenRing } from '../../src/cluster/plan/layout.js'
import type { Token } from '../../src/ring/token.js'
import type { VirtualHost } from '../../simulations/host.js'
import type { World } from '../../simulations/world.js'

/** Only every nth token gets a sample row. */
const EACH = 4

interface Row {
  readonly token: Token
  /** The last version acknowledged to a client. */
  acknowledged: number
  /** The stored version, by the host ID of the disk. */
  readonly held: Map<HostId, number>
}

export class Rows {
  private readonly world: World
  private readonly rows: readonly Row[]
  /** Rows for which a quorum read missed the last acknowledged version. */
  private readonly forgotten = new Set<Row>()

  /** Initially every replica holds the current version of its rows, unless its disk is stale. */
  constructor(world: World) {
    this.world = world
    const record = this.newest()
    if (record === undefined || record.keyspaces.length === 0) {
      this.rows = []
      return
    }
    const ring = getTokenRing(record)
    const tokens = Array.from({ length: ring.size }, (_, i) => ring.tokenAt(i))
    const old = new Set(
      this.live().flatMap((host) => (host.node?.ringView().votes === false ? [host.hostId] : [])),
    )
    this.rows = tokens
      .filter((_, i) => i % EACH === 0)
      .map((token) => {
        const replicas = computeKeyReplicaSets([record], labelIn(record), token)?.reads ?? []
        const held = replicas.map((id) => [id, old.has(id) ? 0 : 1] as const)
        return { token, acknowledged: 1, held: new Map(held) }
      })
  }

  /**
   * Writes each row once.
   * @returns the number of successful writes
   */
  write(): number {
    const record = this.newest()
    if (record === undefined) return 0
    const able = this.live().filter(({ node }) => node?.ringView().votes === true)
    return this.rows.filter((row) => able.some((by) => this.writeBy(row, record, by, able))).length
  }

  /** Counts the rows whose acknowledged version is on no disk, or was missed by a quorum read. */
  lost(): number {
    const disks = new Set(this.world.hosts.map(({ hostId }) => hostId))
    return this.rows.filter((row) => {
      const isKept = [...row.held].some(
        ([id, version]) => disks.has(id) && version === row.acknowledged,
      )
      return !isKept || this.forgotten.has(row)
    }).length
  }

  private writeBy(
    row: Row,
    record: RingRecord,
    by: VirtualHost,
    able: readonly VirtualHost[],
  ): boolean {
    const served = computeKeyReplicaSets([record], labelIn(record), row.token)
    if (served === undefined) return false
    const reached = new Set(
      able
        .filter((host) => host === by || this.world.network.passes(by, host))
        .map(({ hostId }) => hostId),
    )
    const quorum = (set: readonly HostId[]): boolean =>
      set.filter((id) => reached.has(id)).length >= majority(set.length)
    if (![...served.writes, served.reads].every(quorum)) return false
    const newest = served.reads.map((id) => (reached.has(id) ? (row.held.get(id) ?? 0) : 0))
    if (Math.max(...newest) < row.acknowledged) this.forgotten.add(row)
    row.acknowledged++
    for (const id of served.writes.flat()) if (reached.has(id)) row.held.set(id, row.acknowledged)
    return true
  }

  private live(): readonly VirtualHost[] {
    return this.world.hosts.filter(({ node }) => node !== undefined)
  }

  private newest(): RingRecord | undefined {
    const records = this.live().flatMap(({ node }) => node?.record?.record ?? [])
    return records.sort((a, b) => b.generation - a.generation || b.epoch - a.epoch)[0]
  }
}

function labelIn({ keyspaces }: RingRecord): string {
  return keyspaces.map(getKeyspaceLabel)[0] ?? ''
}
