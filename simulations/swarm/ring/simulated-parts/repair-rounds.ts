/**
 * Periodically triggers a repair round for one segment, as an operator, a returning node or a read
 * mismatch would. On its own an agent repairs each segment only twice a day, and no run lasts that
 * long.
 */
import { at } from '../../../../src/base/assert.ts'
import { NEVER, type Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { Repairer, RepairTimes } from '../../../../src/features/kv/core/repair/repairer.ts'
import type { ServiceClock } from '../../../../src/base/timers.ts'
import type { WatermarkMap } from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import { getRangeSpans } from '../../../../src/features/kv/core/row.ts'
import type { Span } from '../../../../src/base/storage.ts'

/**
 * How far in the past a round's write barrier lies. The shorter the lag, the more writes arrive
 * below the barrier.
 */
export const SHORT_BARRIER_LAGS_MS: readonly Millis[] = [0, 20, 200, 2000]
/** As in an agent, these exceed the timeout of a request, so that no write in flight is late. */
export const REALISTIC_BARRIER_LAGS_MS: readonly Millis[] = [4000, 8000]
/** How long a node waits before repairing after a peer comes up. */
const PEER_UP_DELAY_CHOICES_MS: readonly Millis[] = [0, 0, 1500]

/** The timings of a run without repair, in which only hints and reads deliver missed writes. */
export const NO_REPAIR: RepairTimes = {
  pollInterval: NEVER,
  startupGrace: 0,
  steadyGap: NEVER,
  pause: 0,
  barrierLag: 0,
}

/** The length of a token in a storage key. */
const TOKEN_BYTES = 8

/**
 * Returns timings for a `Repairer` that are redrawn on each access.
 * @param meanInterval returns the current mean interval between rounds
 */
export function createRepairTimes(
  random: Random,
  meanInterval: () => Millis,
  barrierLags: readonly Millis[],
): RepairTimes {
  return {
    get pollInterval() {
      return random.between(0, meanInterval())
    },
    get startupGrace() {
      return random.pick(PEER_UP_DELAY_CHOICES_MS)
    },
    // The more rounds overlap the faults, the more a run can find.
    steadyGap: 0,
    pause: 0,
    get barrierLag() {
      return random.pick(barrierLags)
    },
  }
}

/**
 * A stale disk is noticed only in a round that another replica leads, and a round of its own removes
 * the evidence. So for this long after its start, a node with such a disk makes up no dispute.
 */
const STALE_DISK_QUIET_MS: Millis = 20_000

interface RepairedDisk {
  readonly isStale: boolean
  readonly getWatermarks: () => WatermarkMap
}

export function scheduleRepairRounds(
  repairer: Repairer,
  time: ServiceClock,
  random: Random,
  meanInterval: () => Millis,
  { isStale, getWatermarks }: RepairedDisk,
): void {
  const quietUntil = time.now() + (isStale ? STALE_DISK_QUIET_MS : 0)
  const triggerRound = (): void => {
    const { segments } = repairer
    if (segments.length > 0) {
      const purgeWatermarks = segments.map(({ keyspace, range }) =>
        Math.min(
          ...getRangeSpans(keyspace, range).map(
            (span) => getWatermarks().lowestIn(span).purgeWatermark,
          ),
        ),
      )
      // Like an agent, prefer the segment with the lowest purge watermark.
      const lowestIndex = purgeWatermarks.indexOf(Math.min(...purgeWatermarks))
      const { keyspace, range } = at(
        segments,
        random.int(3) === 0 ? random.int(segments.length) : lowestIndex,
      )
      repairer.triggerRepair(keyspace, range)
      // Unless a segment is disputed, only its first replica compares it.
      if (random.int(2) === 0 && time.now() >= quietUntil)
        repairer.onDeletionDisputed(createKeyInSpan(at(getRangeSpans(keyspace, range), 0)))
    }
    scheduleNext()
  }
  const scheduleNext = (): void => {
    time.after(random.between(0, 2 * meanInterval()), triggerRound)
  }
  scheduleNext()
}

/**
 * Returns a storage key within a token span. If the span's start has no token bytes, the zero
 * padding is the lowest token.
 */
function createKeyInSpan({ from }: Span): Uint8Array {
  const key = new Uint8Array(from.length + TOKEN_BYTES)
  key.set(from)
  return key
}
