/**
 * Restores rows that are corrupt on this node's disk from the other replicas. A row that cannot be
 * restored stays unreadable until it is overwritten.
 */
import { readUtf8 } from '../../base/utf8.js'
import { bytesToHex } from '@noble/hashes/utils.js'
import type { Outcome } from './coordinator.js'
import type { VersionedStore } from '../store/versioned-store.js'
import { clientKeyIn, keyspaceIn, readRow } from '../row.js'
import { DamagedRow, type Entry } from '../storage.js'
import { createFinding, type Finding } from '../../cluster/reports/finding.js'

export interface MenderParts {
  readonly versions: Pick<VersionedStore, 'replace'>
  /** Reads a row from the other replicas. */
  readonly learn: (key: Uint8Array) => Promise<Outcome>
  readonly warn: (text: string) => void
  /**
   * Returns the time in epoch milliseconds, no earlier than any timestamp that this node has seen.
   */
  readonly time: () => number
}

/** Further corrupt rows are only counted. */
const TOLD_MAX = 100
/** Beyond this limit, a corrupt row is counted again each time it is detected. */
const KNOWN_MAX = 10_000

/** A corrupt row that has not been restored yet. */
interface Damage {
  /** In epoch milliseconds. */
  readonly found: number
  /**
   * `lost` means that the other replicas cannot restore the row; `whole` that it is intact again.
   */
  state: 'damaged' | 'lost' | 'whole'
}

export class Mender {
  /**
   * The numbers of rows found corrupt since the start, repaired since, and currently unrecoverable.
   */
  readonly counts = { damaged: 0, mended: 0, lost: 0 }
  /** Reports a finding to `murmur doctor`. */
  tell: (finding: Finding) => void = () => undefined
  private readonly parts: MenderParts
  /** In-flight restores by key; bounded by the waiting callers. */
  private readonly running = new Map<string, Promise<'mended' | 'lost'>>()
  /** By key; at most KNOWN_MAX. */
  private readonly known = new Map<string, Damage>()

  constructor(parts: MenderParts) {
    this.parts = parts
  }

  isMending(key: Uint8Array): boolean {
    return this.running.has(key.join())
  }

  /** Whether a row is corrupt and the other replicas cannot restore it. */
  isLost(key: Uint8Array): boolean {
    return this.known.get(key.join())?.state === 'lost'
  }

  /**
   * Whether a write is timestamped after its row was found corrupt, so that it may overwrite the
   * row.
   */
  comesAfter(entry: Entry): boolean {
    const found = this.known.get(entry.key.join())?.found
    const millis = readRow(entry)?.stamp.millis
    return found !== undefined && millis !== undefined && millis > found
  }

  /**
   * Restores a row. Concurrent callers share one attempt.
   * @throws {DamagedRow} if too many other replicas are down
   */
  mend(key: Uint8Array): Promise<'mended' | 'lost'> {
    const name = key.join()
    const held = this.running.get(name)
    if (held !== undefined) return held
    const begun = this.mendNow(key, name).finally(() => this.running.delete(name))
    this.running.set(name, begun)
    return begun
  }

  /** Records that a write has replaced a corrupt row. */
  overwritten(key: Uint8Array): void {
    const damage = this.known.get(key.join())
    if (damage !== undefined) this.healed(key, damage, 'and has been overwritten')
  }

  private async mendNow(key: Uint8Array, name: string): Promise<'mended' | 'lost'> {
    const isNews = !this.known.has(name)
    const damage = this.known.get(name) ?? { found: this.parts.time(), state: 'damaged' }
    if (isNews) this.counts.damaged++
    if (isNews && this.known.size < KNOWN_MAX) this.known.set(name, damage)
    const outcome = await this.parts.learn(key)
    const value = valueIn(outcome)
    if (value !== undefined) {
      await this.parts.versions.replace(key, value)
      this.healed(key, damage, 'and has been restored from the other replicas')
      return 'mended'
    }
    if (outcome.kind === 'failed' && outcome.trouble === 'lost') {
      if (damage.state === 'damaged') {
        damage.state = 'lost'
        this.counts.lost++
        this.say(key, LOST)
      }
      return 'lost'
    }
    if (isNews) this.say(key, 'and cannot be restored until more replicas are up')
    throw new DamagedRow(
      key,
      `Row ${nameOf(key)} is corrupt, and too few replicas are up to restore it.`,
    )
  }

  /** Counts a row as repaired only once, even if a client overwrote it during the restore. */
  private healed(key: Uint8Array, damage: Damage, how: string): void {
    if (damage.state === 'whole') return
    this.counts.mended++
    if (damage.state === 'lost') this.counts.lost--
    damage.state = 'whole'
    this.known.delete(key.join())
    this.say(key, how)
  }

  private say(key: Uint8Array, how: string): void {
    const { damaged, mended, lost } = this.counts
    if (damaged <= TOLD_MAX) this.parts.warn(`Row ${nameOf(key)} was corrupt on disk ${how}.`)
    this.tell(createFinding('rows.damaged', { corrupt: damaged, repaired: mended, lost }))
  }
}

const LOST = 'and no other replica can restore it. It is unreadable until it is overwritten'

/**
 * Returns the value that replaces a corrupt row, null to delete it, or undefined if the value is
 * unknown.
 */
function valueIn(outcome: Outcome): Uint8Array | null | undefined {
  if (outcome.kind === 'row') return outcome.value
  // The keyspace was dropped, so the row is not needed.
  const isNobodys = outcome.kind === 'failed' && outcome.trouble === 'no keyspace'
  return isNobodys && outcome.epoch > 0 ? null : undefined
}

function nameOf(key: Uint8Array): string {
  const own = clientKeyIn(key)
  const name = JSON.stringify(readUtf8(own) ?? bytesToHex(own))
  return `${name} in keyspace ${JSON.stringify(keyspaceIn(key) ?? '')}`
}
