/**
 * Restores rows that are corrupt on this node's disk from the other replicas. A row that cannot be
 * restored stays unreadable until it is overwritten.
 */
import { readUtf8 } from '../../../../base/utf8.ts'
import { bytesToHex } from '@noble/hashes/utils.js'
import type { RowOperationOutcome } from './coordinator.ts'
import type { VersionedStore } from '../store/versioned-store.ts'
import { decodeClientKey, decodeRowKeyspace, decodeRowEntry } from '../row.ts'
import { CorruptRowError, type Entry } from '../../../../base/storage.ts'
import { createFinding, type Finding } from '../../../../reports/finding.ts'

export interface CorruptRowRepairerDeps {
  readonly store: Pick<VersionedStore, 'replace' | 'verifyRow'>
  /** Reads a row from the other replicas. */
  readonly fetchFromReplicas: (key: Uint8Array) => Promise<RowOperationOutcome>
  readonly warn: (text: string) => void
  /**
   * Returns the time in epoch milliseconds, no earlier than any timestamp that this node has seen.
   */
  readonly time: () => number
}

/** Further corrupt rows are only counted. */
const MAX_LOGGED_ROWS = 100
/** Beyond this limit, a corrupt row is counted again each time it is detected. */
const MAX_TRACKED_ROWS = 10_000

/** A corrupt row that has not been restored yet. */
interface CorruptRowState {
  /** In epoch milliseconds. */
  readonly detectedAt: number
  /**
   * `lost` means that the other replicas cannot restore the row; `intact` that it is intact again.
   */
  state: 'corrupt' | 'lost' | 'intact'
}

export class CorruptRowRepairer {
  /**
   * The numbers of rows found corrupt since the start, repaired since, and currently unrecoverable.
   */
  readonly counts = { corrupt: 0, repaired: 0, lost: 0 }
  /** Reports a finding to `murmur doctor`. */
  reportFinding: (finding: Finding) => void = () => undefined
  private readonly deps: CorruptRowRepairerDeps
  /** In-flight restores by key; bounded by the waiting callers. */
  private readonly running = new Map<string, Promise<'restored' | 'lost'>>()
  /** By key; at most MAX_TRACKED_ROWS. */
  private readonly corruptRows = new Map<string, CorruptRowState>()

  constructor(deps: CorruptRowRepairerDeps) {
    this.deps = deps
  }

  get hasCorruptRows(): boolean {
    return this.corruptRows.size > 0
  }

  isRestoring(key: Uint8Array): boolean {
    return this.running.has(key.join())
  }

  /** Whether a row is corrupt and the other replicas cannot restore it. */
  isLost(key: Uint8Array): boolean {
    return this.corruptRows.get(key.join())?.state === 'lost'
  }

  /**
   * Whether a write is timestamped after its row was found corrupt, so that it may overwrite the
   * row.
   */
  isNewerThanCorruption(entry: Entry): boolean {
    const detectedAt = this.corruptRows.get(entry.key.join())?.detectedAt
    const millis = decodeRowEntry(entry)?.stamp.millis
    return detectedAt !== undefined && millis !== undefined && millis > detectedAt
  }

  /**
   * Restores a row. Concurrent callers share one attempt.
   * @throws {CorruptRowError} if too many other replicas are down, or the row stays corrupt
   */
  restore(key: Uint8Array): Promise<'restored' | 'lost'> {
    const rowId = key.join()
    const inFlight = this.running.get(rowId)
    if (inFlight !== undefined) return inFlight
    const restoring = this.runRestore(key, rowId).finally(() => this.running.delete(rowId))
    this.running.set(rowId, restoring)
    return restoring
  }

  /** Records that a write has replaced a corrupt row. */
  onOverwritten(key: Uint8Array): void {
    const corruption = this.corruptRows.get(key.join())
    if (corruption !== undefined) this.markRepaired(key, corruption, 'and has been overwritten')
  }

  private async runRestore(key: Uint8Array, rowId: string): Promise<'restored' | 'lost'> {
    const isNew = !this.corruptRows.has(rowId)
    const corruption = this.corruptRows.get(rowId) ?? {
      detectedAt: this.deps.time(),
      state: 'corrupt',
    }
    if (isNew) this.counts.corrupt++
    if (isNew && this.corruptRows.size < MAX_TRACKED_ROWS) this.corruptRows.set(rowId, corruption)
    const outcome = await this.deps.fetchFromReplicas(key)
    const value = getRestoredValue(outcome)
    if (value !== undefined) {
      await this.deps.store.replace(key, value)
      await this.deps.store.verifyRow(key).catch((error: unknown) => {
        if (isNew) this.report(key, 'and is still unreadable after its repair')
        throw error
      })
      this.markRepaired(key, corruption, 'and has been restored from the other replicas')
      return 'restored'
    }
    if (outcome.kind === 'failed' && outcome.trouble === 'lost') {
      if (corruption.state === 'corrupt') {
        corruption.state = 'lost'
        this.counts.lost++
        this.report(key, ROW_LOST_MESSAGE)
      }
      return 'lost'
    }
    if (isNew) this.report(key, 'and cannot be restored until more replicas are up')
    throw new CorruptRowError(
      key,
      `Row ${describeRow(key)} is corrupt, and too few replicas are up to restore it.`,
    )
  }

  /** Counts a row as repaired only once, even if a client overwrote it during the restore. */
  private markRepaired(key: Uint8Array, corruption: CorruptRowState, detail: string): void {
    if (corruption.state === 'intact') return
    this.counts.repaired++
    if (corruption.state === 'lost') this.counts.lost--
    corruption.state = 'intact'
    this.corruptRows.delete(key.join())
    this.report(key, detail)
  }

  private report(key: Uint8Array, detail: string): void {
    const { corrupt, repaired, lost } = this.counts
    if (corrupt <= MAX_LOGGED_ROWS)
      this.deps.warn(`Row ${describeRow(key)} was corrupt on disk ${detail}.`)
    this.reportFinding(createFinding('rows.damaged', { corrupt, repaired, lost }))
  }
}

const ROW_LOST_MESSAGE =
  'and no other replica can restore it. It is unreadable until it is overwritten'

/**
 * Returns the value that replaces a corrupt row, null to delete it, or undefined if the value is
 * unknown.
 */
function getRestoredValue(outcome: RowOperationOutcome): Uint8Array | null | undefined {
  if (outcome.kind === 'row') return outcome.value
  // The keyspace was dropped, so the row is not needed.
  const isKeyspaceMissing = outcome.kind === 'failed' && outcome.trouble === 'no keyspace'
  return isKeyspaceMissing && outcome.epoch > 0 ? null : undefined
}

function describeRow(key: Uint8Array): string {
  const clientKey = decodeClientKey(key)
  const rowId = JSON.stringify(readUtf8(clientKey) ?? bytesToHex(clientKey))
  return `${rowId} in keyspace ${JSON.stringify(decodeRowKeyspace(key) ?? '')}`
}
