/**
 * The steps of a client's request. A read is one step. A write takes two, as in the register of Attiya, Bar-Noy and Dolev with
 * many writers (Lynch and Shvartsman, 1997): it learns how late the stamps of a majority are, is stamped later, and is sent to
 * all replicas. So it wins over whatever was acknowledged or read before, whoever wrote that, and by whatever clock. It keeps
 * this one stamp: under a second one it could come back after another client's write.
 *
 * - Replicas say how late their stamps are without being told the row, so one question serves all writes that wait. Where a
 *   stamp is too far in the future for clocks to follow, or an older release is among the replicas, the row itself is read.
 * - A lock guards the row. A write with its token is refused by replicas that know a higher one, or another lock. Replicas
 *   that know no lock of the row keep the token of the first such write alone, and refuse others from then on (a bid): once
 *   a majority has it, the write is sent again, and taken. Of two locks that come one after the other only the first gets the row.
 * - The first read under each token is such a bid too. It then writes again, under the token, what it has found: so no write
 *   of a former holder that only some replicas have can come to light later.
 * - With several datacenters, some of these steps need more replicas: see `datacenter-fencing.ts`.
 */
import type { Level } from '../../base/level.js'
import { hasFeature } from '../../cluster/record/features.js'
import { findPlaces } from './coordinator.js'
import type { Failure, Operation, Outcome, RingReader } from './coordinator.js'
import { spansDatacenters } from './datacenter-fencing.js'
import { compareStamps, joined, levelWithFence, refusal } from '../store/guard.js'
import { LAST_MOMENT, later, NO_MOMENT, type Moment } from '../hybrid-clock.js'
import type { Ask } from './request.js'
import {
  hasGuard,
  readVersion,
  versionBytes,
  type Fence,
  type FenceToken,
  type Guard,
  type Stamp,
  type Version,
} from '../version.js'
import type { Entry } from '../storage.js'

type RowOutcome = Extract<Outcome, { kind: 'row' }>

/**
 * Yields one operation after the other, is given the outcome of each, and returns what the client is told. The deadline of the
 * client ends it wherever it is.
 */
export type RequestSteps = Generator<Operation, Outcome, Outcome>

/** The stamps that a request needs, from the clock of its coordinator. */
export interface Stamps {
  /**
   * Stamps the client's write, later than a moment and than all that the clock has seen.
   *
   * @param isOfRow the moment is that of a version of the row. Otherwise it may be too far ahead to be followed: undefined
   */
  stamped(after: Moment, isOfRow: boolean): Entry | undefined
  /** For a bid. */
  next(): Stamp
}

export interface RowTarget {
  readonly level: Level
  readonly key: Uint8Array
  /** The token that the client shows; null: none. */
  readonly fence: Fence | null
  /** Whether the rules of `datacenter-fencing.ts` apply. */
  readonly fencesDatacenters?: boolean
  /** Whether the row has replicas in several datacenters. The ring may change during a request. */
  readonly spansDatacenters?: () => boolean
}

export function createTarget(
  ring: RingReader,
  level: Level,
  key: Uint8Array,
  fence: Fence | null,
): RowTarget {
  const fencesDatacenters = hasFeature(ring.record?.features ?? 0, 'datacenterFencing')
  const spans = (): boolean => spansDatacenters(findPlaces(ring, key))
  return { level, key, fence, fencesDatacenters, spansDatacenters: spans }
}

/** A write cannot win over the stored version, for that has the greatest stamp possible. */
const NO_LATER_STAMP: Outcome = {
  kind: 'failed',
  trouble: 'refused',
  epoch: 0,
  short: [],
  said: ['the row already has the highest possible timestamp'],
}

/** The client has to look at the row before it writes again. */
const FORGOTTEN: Outcome = { ...NO_LATER_STAMP, trouble: 'forgotten', said: [] }

/**
 * @param knowsMoments whether all replicas can say how late their stamps are
 * @param tried the write, if it is stamped already because replicas may have it
 * @param repeats the client has tried it before, and does not know what came of it
 */
export function* writing(
  target: RowTarget,
  stamps: Stamps,
  knowsMoments: boolean,
  tried?: Entry,
  repeats = false,
): RequestSteps {
  const { key, fence } = target
  let entry = tried
  /** As late as any version that a damaged copy can have had, as far as the replicas know. */
  let latest = NO_MOMENT
  if (entry === undefined && knowsMoments) {
    const said = yield operation(target, { kind: 'moment', key })
    if (said.kind !== 'moment') return said
    entry = stamps.stamped(said.latest, false)
    if (said.latest.millis < LAST_MOMENT.millis) latest = said.latest
  }
  // Below level 4 replicas refuse a write as late if another one has followed it after a minute.
  let isRead = !knowsMoments && repeats && fence === null
  let isReady = knowsMoments || (fence === null && !repeats)
  let follows = fence !== null
  let isSpread = false
  const isLocal =
    target.fencesDatacenters === true && fence === null && target.level === 'LOCAL_QUORUM'
  /** Whether a LOCAL_QUORUM write has found that the row is fenced, and so needs a global quorum. */
  let isEscalated = isLocal && entry !== undefined && hasGuard(entry.value)
  for (;;) {
    if (entry === undefined || !isReady) {
      // A look, unlike a read, does not leave what it finds on a majority.
      const read = operation(target, { kind: 'read', key })
      const found = yield* runStep(target, isRead ? read : { ...read, looks: true }, isEscalated)
      if (found.kind !== 'row') {
        if (!isPassing(found, fence)) return found
        isRead = false
        continue
      }
      const held = heldIn(found)
      const refused = refusedBy(found, fence)
      if (refused !== undefined) return refused
      if (isLocal && !isEscalated && held?.guard !== undefined) {
        isEscalated = true
        continue
      }
      const unread = found.isDamaged === true ? latest : NO_MOMENT
      entry ??= stamps.stamped(later(held?.stamp ?? NO_MOMENT, unread), true)
      if (entry === undefined) return NO_LATER_STAMP
      if (isRead && held !== undefined && isOver(entry, held))
        return yield* doneBy(target, entry, found)
      if (fence !== null && held?.guard?.lock !== fence.lock) {
        const bid = { ...fence, stamp: stamps.next() }
        const shown = yield* presentFirstToken(target, bid, { looks: true })
        if (shown.kind !== 'row' && isPassing(shown, fence)) continue
        const still = shown.kind === 'row' ? refusedBy(shown, fence) : shown
        if (still !== undefined) return still
      } else if (fence === null && held?.guard !== undefined) entry = guarded(entry, held.guard)
      isReady = true
      follows = false
    }
    const ask = { kind: 'write', entry } as const
    const write = operation(target, follows ? { ...ask, follows } : ask)
    const sent = yield* runStep(target, write, isEscalated)
    follows = false
    if (sent.kind === 'open') {
      // A global quorum has the token now. If it is the row's first, every datacenter needs it.
      isReady = !isFencedAcrossDatacenters(target)
      continue
    }
    if (sent.kind !== 'failed') return sent
    const { late, doubt = false } = sent
    if (late !== undefined && !isSpread && doubt) {
      // A replica that was away while the clocks were wrong lacks the promise of the others, and takes every write first.
      // The stamp must stay then. A read brings the version to the others as a copy, and they confirm what they hold.
      isSpread = true
      const found = yield readOfAll(key)
      if (found.kind !== 'row') yield operation(target, { kind: 'read', key })
      continue
    }
    if (late !== undefined && !isSpread) {
      // The replicas have promised a round of repair to take no new write of that time.
      if (repeats && fence === null) {
        const found = yield operation(target, { kind: 'read', key })
        if (found.kind !== 'row') {
          if (!isPassing(found, fence)) return found
          continue
        }
        const held = heldIn(found)
        // The first try may have been done, and the tombstone of a later deletion be dropped by now.
        if (held === undefined) return FORGOTTEN
        if (isOver(entry, held)) return yield* doneBy(target, entry, found)
      }
      entry = stamps.stamped({ ...LAST_MOMENT, millis: late }, true)
      if (entry === undefined) return NO_LATER_STAMP
      continue
    }
    if (!isPassing(sent, fence)) return sent
    // Under the guard of a later holder it would win over what that holder has done since some replica took it.
    if (doubt && fence === null && hasGuard(entry.value)) return { ...sent, trouble: 'refused' }
    isEscalated = isLocal
    isReady = false
    isRead = false
  }
}

export function* reading(target: RowTarget, stamps: Pick<Stamps, 'next'>): RequestSteps {
  const { key, fence } = target
  for (;;) {
    const found = yield operation(target, { kind: 'read', key })
    if (fence === null || found.kind !== 'row') return found
    const refused = refusedBy(found, fence)
    if (refused !== undefined) return refused
    if (isEnough(found, heldIn(found), fence)) return found
    const bid = { ...fence, stamp: stamps.next() }
    const isFirst = heldIn(found)?.guard === undefined
    const shown = isFirst
      ? yield* presentFirstToken(target, bid)
      : yield operation(target, { kind: 'bid', key, bid })
    if (shown.kind === 'row') {
      const still = refusedBy(shown, fence)
      if (still !== undefined || shown.value === null) return still ?? shown
      // Replicas drop tombstones, so the bid may have missed one that the read has found.
      const newest = joined(shown.value, found.value ?? shown.value)
      const held = readVersion(newest)
      if (held === undefined) return shown
      if (isUnread(held, heldIn(found))) {
        // An old disk may have brought it back. As a copy it is refused then, and a read that asks that disk deletes it.
        const entry = { key, value: newest }
        const given = yield operation(target, { kind: 'write', entry, repairs: true })
        if (given.kind === 'written') continue
        const settled = yield readOfAll(key)
        if (settled.kind === 'row') continue
        return given
      }
      const value = takenOver(held, bid)
      const kept = yield operation(target, { kind: 'write', entry: { key, value } })
      if (kept.kind === 'written') return { ...shown, value }
      if (!isPassing(kept, fence)) return kept
    } else if (!isPassing(shown, fence)) return shown
  }
}

/** A request that one operation answers. */
export function* asking(wanted: Operation): RequestSteps {
  return yield wanted
}

function operation({ level, fence }: RowTarget, ask: Ask): Operation {
  return { level: fence === null ? level : levelWithFence(level), ask }
}

function readOfAll(key: Uint8Array): Operation {
  return { level: 'ALL', ask: { kind: 'read', key } }
}

// Rows that a lock guards.

/** Presents a token for a row that has no guarded version yet. */
function* presentFirstToken(
  target: RowTarget,
  bid: FenceToken,
  options: Pick<Operation, 'looks'> = {},
): RequestSteps {
  const step = { ...operation(target, { kind: 'bid', key: target.key, bid }), ...options }
  if (target.fencesDatacenters !== true || step.level !== 'QUORUM') return yield step
  return explainFailure(target, yield { ...step, level: 'EACH_QUORUM' }, 'first-token')
}

/** Runs one step of a write, with a global quorum in addition if `isEscalated`. */
function* runStep(target: RowTarget, step: Operation, isEscalated: boolean): RequestSteps {
  if (!isEscalated) return yield step
  return explainFailure(target, yield { ...step, alsoGlobal: true }, 'fenced-row')
}

function explainFailure(
  target: RowTarget,
  outcome: Outcome,
  escalation: NonNullable<Failure['escalation']>,
): Outcome {
  const isExplained = outcome.kind === 'failed' && isFencedAcrossDatacenters(target)
  return isExplained ? { ...outcome, escalation } : outcome
}

function isFencedAcrossDatacenters(target: RowTarget): boolean {
  return target.fencesDatacenters === true && target.spansDatacenters?.() === true
}

function heldIn(outcome: Outcome): Version | undefined {
  return outcome.kind === 'row' && outcome.value !== null ? readVersion(outcome.value) : undefined
}

/** The refusal by the lock that guards a row, unless the client holds it, or nobody does. */
function refusedBy(found: Outcome, fence: Fence | null): Outcome | undefined {
  const value = found.kind === 'row' ? found.value : null
  const guard = value === null ? undefined : refusal(value, fence ?? undefined)
  if (guard === undefined || (fence === null && guard.free)) return undefined
  return { kind: 'failed', trouble: 'guarded', epoch: 0, short: [], said: [], guard }
}

/** Whether a bid has found a value without a guard that the read before it has not. */
function isUnread(held: Version, read: Version | undefined): boolean {
  if (held.guard !== undefined || held.value === null) return false
  return read === undefined || compareStamps(held.stamp, read.stamp) !== 0
}

/** Whether a majority holds the row under this very token, so that a read needs no bid. */
function isEnough(
  { repaired }: RowOutcome,
  held: Version | undefined,
  { lock, token }: Fence,
): boolean {
  const isHeld = held?.guard?.lock === lock && held.guard.token === token
  return isHeld && held.bid === undefined && repaired.length === 0
}

/** Whether a write was done and followed by others, or counts as done just before them. */
function isOver({ value }: Entry, held: Version): boolean {
  const stamp = readVersion(value)?.stamp
  return stamp !== undefined && compareStamps(stamp, held.stamp) <= 0
}

/** The end of a write that a read has found to be over. The replicas that it did not ask get the row, or are noted to lack it. */
function* doneBy(
  target: RowTarget,
  { key, value: version }: Entry,
  found: RowOutcome,
): RequestSteps {
  const { value, attempts, epoch } = found
  const entry = { key, value: value ?? version }
  const sent = yield operation(target, { kind: 'write', entry, repairs: true })
  const missed = sent.kind === 'written' ? sent.missed : []
  return { kind: 'written', missed, attempts, epoch, version }
}

/** The same write under the guard of a row whose holder has deleted it, so that anybody may write it. */
function guarded({ key, value }: Entry, guard: Guard): Entry {
  const version = readVersion(value)
  return { key, value: version === undefined ? value : versionBytes({ ...version, guard }) }
}

/** The row as the holder of the lock found it, to be written again under the holder's token. */
function takenOver({ value, stamp, guard }: Version, bid: FenceToken): Uint8Array {
  const { lock, token } = bid
  if (guard?.own === true && guard.token === token) return versionBytes({ value, stamp, guard })
  return versionBytes({ value, stamp: bid.stamp, guard: { lock, token, own: false, free: false } })
}

/**
 * Whether a refusal is worth another try: the row is free, or a client of the same holder was
 * faster.
 */
function isPassing(outcome: Outcome, fence: Fence | null): boolean {
  const guard = outcome.kind === 'failed' ? outcome.guard : undefined
  if (guard === undefined) return false
  return fence === null ? guard.free : guard.lock === fence.lock && guard.token === fence.token
}
