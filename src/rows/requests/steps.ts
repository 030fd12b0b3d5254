/**
 * The steps of a client's request. A read takes one step. A write takes two, as in the multi-writer
 * ABD register (Attiya, Bar-Noy and Dolev; Lynch and Shvartsman, 1997): it reads the latest
 * timestamp from a majority, then sends the value to all replicas with a later timestamp. It thus
 * supersedes everything acknowledged or read before, regardless of the writer or its clock. A write
 * keeps its timestamp across retries, because with a second one it could reappear after another
 * client's write.
 *
 * - Unlike in ABD, replicas report their latest timestamp over all rows, so concurrent writes to
 *   different keys share one query. If that timestamp is too far ahead to follow, or a replica runs
 *   an older version, the row itself is read.
 * - A fenced write is rejected by replicas that know a higher token or another lock. A replica that
 *   knows no lock for the row records only the token (a `bid`), and rejects others from then on.
 *   Once a majority has the token, the write is resent and accepted. Of two successive locks, only
 *   the first gets the row.
 * - The first read under each token also presents the token, and then rewrites the value that it
 *   found under that token. A former holder's write that reached only some replicas therefore
 *   cannot surface later.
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
 * Yields one operation at a time, receives each outcome, and returns the outcome for the client.
 * The client's deadline may end it at any step.
 */
export type RequestSteps = Generator<Operation, Outcome, Outcome>

/** Supplies a request with timestamps from the coordinator's clock. */
export interface Stamps {
  /**
   * Encodes the client's write with a timestamp later than `after` and than anything that the clock
   * has observed.
   *
   * @param isOfRow whether `after` comes from a version of this row. If not, and it is too far
   *   ahead to follow, the result is undefined
   */
  stamped(after: Moment, isOfRow: boolean): Entry | undefined
  /** Returns a timestamp for presenting a fencing token. */
  next(): Stamp
}

export interface RowTarget {
  readonly level: Level
  readonly key: Uint8Array
  /** The fencing token that the client presents, or null. */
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

/** The write cannot supersede the stored version, which has the highest possible timestamp. */
const NO_LATER_STAMP: Outcome = {
  kind: 'failed',
  trouble: 'refused',
  epoch: 0,
  short: [],
  said: ['the row already has the highest possible timestamp'],
}

/**
 * The outcome of the first attempt can no longer be determined. The client must read the row before
 * writing again.
 */
const FORGOTTEN: Outcome = { ...NO_LATER_STAMP, trouble: 'forgotten', said: [] }

/**
 * The steps of a write.
 * @param knowsMoments whether all replicas can report their latest timestamp
 * @param tried the already timestamped write, if replicas may have stored it
 * @param repeats whether the client is retrying a write whose outcome it does not know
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
  /**
   * An upper bound, as far as the replicas know, on any version that a corrupt replica may have
   * had.
   */
  let latest = NO_MOMENT
  if (entry === undefined && knowsMoments) {
    const said = yield operation(target, { kind: 'moment', key })
    if (said.kind !== 'moment') return said
    entry = stamps.stamped(said.latest, false)
    if (said.latest.millis < LAST_MOMENT.millis) latest = said.latest
  }
  // Below feature level 4, replicas reject a write as late if the row has a version more than a
  // minute newer. A retry therefore reads the row first.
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
      // With `looks` there is no read repair, so the result may not end up on a majority.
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
      // A replica that was down while clocks were wrong lacks the others' write barrier, and may
      // have accepted the write. The timestamp must then stay. A read spreads the version to the
      // other replicas as a repair, after which they acknowledge the resent write.
      isSpread = true
      const found = yield readOfAll(key)
      if (found.kind !== 'row') yield operation(target, { kind: 'read', key })
      continue
    }
    if (late !== undefined && !isSpread) {
      // The timestamp is below the replicas' write barrier, so the write needs a later one.
      if (repeats && fence === null) {
        const found = yield operation(target, { kind: 'read', key })
        if (found.kind !== 'row') {
          if (!isPassing(found, fence)) return found
          continue
        }
        const held = heldIn(found)
        // The first attempt may have succeeded, and the tombstone of a later deletion may have been
        // purged since.
        if (held === undefined) return FORGOTTEN
        if (isOver(entry, held)) return yield* doneBy(target, entry, found)
      }
      entry = stamps.stamped({ ...LAST_MOMENT, millis: late }, true)
      if (entry === undefined) return NO_LATER_STAMP
      continue
    }
    if (!isPassing(sent, fence)) return sent
    // Some replica may have stored this write. Resent under a later holder's fence, it would
    // supersede what that holder has done since.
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
      // Merge both results: the token presentation may have missed a tombstone that was purged
      // after the read found it.
      const newest = joined(shown.value, found.value ?? shown.value)
      const held = readVersion(newest)
      if (held === undefined) return shown
      if (isUnread(held, heldIn(found))) {
        // A stale disk may have resurrected this value. If so, replicas reject it as a repair, and
        // a read that includes that disk deletes it.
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

/** A request that consists of a single operation. */
export function* asking(wanted: Operation): RequestSteps {
  return yield wanted
}

function operation({ level, fence }: RowTarget, ask: Ask): Operation {
  return { level: fence === null ? level : levelWithFence(level), ask }
}

function readOfAll(key: Uint8Array): Operation {
  return { level: 'ALL', ask: { kind: 'read', key } }
}

// ---- Fenced rows ----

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

/**
 * Returns a failure if the row's fence rejects the client. There is none if the client holds the
 * lock, or presents no token for a released row.
 */
function refusedBy(found: Outcome, fence: Fence | null): Outcome | undefined {
  const value = found.kind === 'row' ? found.value : null
  const guard = value === null ? undefined : refusal(value, fence ?? undefined)
  if (guard === undefined || (fence === null && guard.free)) return undefined
  return { kind: 'failed', trouble: 'guarded', epoch: 0, short: [], said: [], guard }
}

/**
 * Whether presenting the token revealed an unfenced value that the preceding read did not return.
 */
function isUnread(held: Version, read: Version | undefined): boolean {
  if (held.guard !== undefined || held.value === null) return false
  return read === undefined || compareStamps(held.stamp, read.stamp) !== 0
}

/**
 * Whether a majority already holds the row under this exact token, so that a read need not present
 * it.
 */
function isEnough(
  { repaired }: RowOutcome,
  held: Version | undefined,
  { lock, token }: Fence,
): boolean {
  const isHeld = held?.guard?.lock === lock && held.guard.token === token
  return isHeld && held.bid === undefined && repaired.length === 0
}

/**
 * Whether the stored version is this write or a later one. Either way the write counts as applied.
 */
function isOver({ value }: Entry, held: Version): boolean {
  const stamp = readVersion(value)?.stamp
  return stamp !== undefined && compareStamps(stamp, held.stamp) <= 0
}

/**
 * Completes a write that a read found to be applied or superseded. Sends the row to all replicas,
 * so that those not read either receive it or are recorded as having missed it.
 */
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

/**
 * Re-encodes a write with the fence of a released row, which any client may write because its lock
 * holder deleted it.
 */
function guarded({ key, value }: Entry, guard: Guard): Entry {
  const version = readVersion(value)
  return { key, value: version === undefined ? value : versionBytes({ ...version, guard }) }
}

/**
 * Re-encodes the version that a lock holder found, so that it can be written back under the
 * holder's token.
 */
function takenOver({ value, stamp, guard }: Version, bid: FenceToken): Uint8Array {
  const { lock, token } = bid
  if (guard?.own === true && guard.token === token) return versionBytes({ value, stamp, guard })
  return versionBytes({ value, stamp: bid.stamp, guard: { lock, token, own: false, free: false } })
}

/**
 * Whether to retry after a fence rejection: the row has been released, or another client with the
 * same token won a race.
 */
function isPassing(outcome: Outcome, fence: Fence | null): boolean {
  const guard = outcome.kind === 'failed' ? outcome.guard : undefined
  if (guard === undefined) return false
  return fence === null ? guard.free : guard.lock === fence.lock && guard.token === fence.token
}
