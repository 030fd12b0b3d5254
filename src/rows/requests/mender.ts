/**
 * Mends rows that the disk of this node has damaged, with their values on the other replicas. A row that no
 * replica has stays unreadable until it is written again.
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
  /** Asks the other replicas for a row. */
  readonly learn: (key: Uint8Array) => Promise<Outcome>
  readonly warn: (text: string) => void
  /** Epoch milliseconds, not below any stamp that this node has seen. */
  readonly time: () => number
}

/** Rows that are named in the log; further ones are only counted. */
const TOLD_MAX = 100
/** Damaged rows that are remembered. Further ones are counted again each time they are found. */
const KNOWN_MAX = 10_000

/** A damaged row that is not mended yet. */
interface Damage {
  /** When it was found: epoch milliseconds. */
  readonly found: number
  /** lost: no other replica can restore the row. */
  state: 'damaged' | 'lost' | 'whole'
}

export class Mender {
  /** Rows since the start that were found damaged, those of them that are whole again, and those that are lost. */
  readonly counts = { damaged: 0, mended: 0, lost: 0 }
  /** Takes the findings of the doctor. */
  tell: (finding: Finding) => void = () => undefined
  private readonly parts: MenderParts
  /** The rows that are being mended, by key; bounded by the callers that wait for them. */
  private readonly running = new Map<string, Promise<'mended' | 'lost'>>()
  /** By key; at most KNOWN_MAX. */
  private readonly known = new Map<string, Damage>()

  constructor(parts: MenderParts) {
    this.parts = parts
  }

  isMending(key: Uint8Array): boolean {
    return this.running.has(key.join())
  }

  /** Whether a row is damaged, and no other replica can restore it. */
  isLost(key: Uint8Array): boolean {
    return this.known.get(key.join())?.state === 'lost'
  }

  /** Whether a write is newer than a damaged row in its place, which it may then overwrite. */
  comesAfter(entry: Entry): boolean {
    const found = this.known.get(entry.key.join())?.found
    const millis = readRow(entry)?.stamp.millis
    return found !== undefined && millis !== undefined && millis > found
  }

  /** Mends a row, once for all callers. @throws {DamagedRow} when too many other replicas are down */
  mend(key: Uint8Array): Promise<'mended' | 'lost'> {
    const name = key.join()
    const held = this.running.get(name)
    if (held !== undefined) return held
    const begun = this.mendNow(key, name).finally(() => this.running.delete(name))
    this.running.set(name, begun)
    return begun
  }

  /** A write has taken the place of a damaged row. */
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

  /** Counts a row once, though a client may have written it while it was being mended. */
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

/** The value to put in the place of a damaged row, null for none; undefined where that is not known. */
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
