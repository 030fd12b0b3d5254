/**
 * Checks on the disks that a movement has delivered its rows (I4). When it reaches `read-new`, each
 * new replica must have every row that all old ones have held unchanged since it began. Quorum reads
 * do not show this, because the replicas that stay can answer them.
 */
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import { getMovePlacements } from '../../../../src/cluster/plan/affected-ranges.ts'
import {
  getKeyspaceLabel,
  getNodeName,
  type Move,
  type RingRecord,
} from '../../../../src/cluster/record/record.ts'
import { isTombstoneVersion } from '../../../../src/features/kv/core/version.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import type { PlacedRow } from '../simulated-parts/row-store.ts'
import { decodeClientKey } from './replica-convergence.ts'
import type { RingCheckContext } from './ring-check-context.ts'

/** A row, with its replicas before and after a movement. */
interface MovedRow {
  readonly row: PlacedRow
  readonly before: readonly HostId[]
  readonly after: readonly HostId[]
}

export class StreamedRowCheck {
  private readonly context: RingCheckContext
  /** The rows that all old replicas had when a movement began, by its ID; bounded by the run. */
  private readonly baselines = new Map<string, readonly PlacedRow[]>()

  constructor(context: RingCheckContext) {
    this.context = context
  }

  /** Call with each record as soon as it is agreed on, so that no node has streamed for it yet. */
  findViolations(record: RingRecord): string[] {
    return record.moves.flatMap((move) => {
      const baseline = this.baselines.get(move.id) ?? this.takeBaseline(record, move)
      if (move.stage !== 'read-new' || move.since !== record.epoch) return []
      return this.selectCommonRows(record, move, baseline).flatMap((each) =>
        this.checkNewReplicas(record, each),
      )
    })
  }

  private takeBaseline(record: RingRecord, move: Move): readonly PlacedRow[] {
    const stored = new Map<string, PlacedRow>()
    for (const { hostId } of record.members)
      for (const keyspace of record.keyspaces)
        this.context.findRowStore(hostId)?.addTo(stored, getKeyspaceLabel(keyspace))
    // A new replica may purge a tombstone at once.
    const live = [...stored.values()].filter(({ value }) => !isTombstoneVersion(value))
    const baseline = this.selectCommonRows(record, move, live).map(({ row }) => row)
    this.baselines.set(move.id, baseline)
    return baseline
  }

  /** Selects the rows that all their old replicas now have in this very version. */
  private selectCommonRows(record: RingRecord, move: Move, rows: readonly PlacedRow[]): MovedRow[] {
    return record.keyspaces.flatMap((keyspace) => {
      const placements = getMovePlacements(record, move, keyspace)
      const label = getKeyspaceLabel(keyspace)
      return rows.flatMap((row) => {
        if (row.location.keyspace !== label) return []
        const [before = [], after = []] = placements.map((placement) =>
          placement.replicasOf(row.location.token).map(({ id }) => id),
        )
        const isCommon = before.length > 0 && before.every((id) => this.compare(id, row) === 0)
        return isCommon ? { row, before, after } : []
      })
    })
  }

  private checkNewReplicas(record: RingRecord, { row, before, after }: MovedRow): string[] {
    const { counts, exemptions } = this.context
    const added = after.filter((id) => !before.includes(id))
    counts['streamed rows checked'] += added.length
    return added.flatMap((hostId) => {
      if (this.compare(hostId, row) >= 0) return []
      if (before.every((id) => isAbandoned(record, id)))
        exemptions.allow('a row is not streamed if all its replicas are removed with data loss')
      else if (this.hasDamaged(hostId, row))
        exemptions.allow('the disk of a new replica loses or corrupts a streamed row')
      else return `${getNodeName(record, hostId)} is read from without ${decodeClientKey(row.key)}`
      return []
    })
  }

  /** Negative if a node lacks the row or has an older version, and positive if it has a newer one. */
  private compare(hostId: HostId, { key, value }: PlacedRow): number {
    const disk = this.context.findRowStore(hostId)
    const stored = disk?.isCorrupt(key) === false ? disk.get(key) : null
    return stored === null ? -1 : compareBytes(stored, value)
  }

  private hasDamaged(hostId: HostId, { key, value }: PlacedRow): boolean {
    const disk = this.context.findRowStore(hostId)
    if (disk === undefined) return false
    return disk.hasLostRows || disk.hasLost(key, value) || disk.hasCorrupted(key, value)
  }
}

function isAbandoned({ members, moves }: RingRecord, hostId: HostId): boolean {
  return (
    members.some((member) => member.hostId === hostId && member.state === 'lost') ||
    moves.some(({ loseData, nodes }) => loseData && nodes.includes(hostId))
  )
}
