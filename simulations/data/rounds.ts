/**
 * Has the `Repairer` of an agent lead a round for one piece now and then, where an operator, a node that has returned or
 * a disputed row would. An agent compares each piece twice a day, which no run lasts for.
 */
import { at } from '../../src/base/assert.js'
import type { Millis } from '../../src/base/machine.js'
import type { Random } from '../../src/base/random.js'
import type { Repairer, RepairTimes } from '../../src/rows/repair/repairer.js'
import type { ServiceClock } from '../../src/base/timers.js'
import type { WatermarkMap } from '../../src/rows/store/repair-watermarks.js'
import { getRangeSpans } from '../../src/rows/row.js'
import type { Span } from '../../src/rows/storage.js'

/** How far back the promise of a round lies. With shorter times more writes come too late for it. */
const BEHIND: readonly Millis[] = [0, 20, 200, 2000]
/** How long a node waits after another one has come up. */
const SETTLING: readonly Millis[] = [0, 0, 1500]

/** The length of a token in a storage key. */
const TOKEN_BYTES = 8

/** The times of a `Repairer`, drawn anew whenever it asks. @param pause the present mean time between two rounds */
export function roundTimes(random: Random, pause: () => Millis): RepairTimes {
  return {
    get pollInterval() {
      return random.between(0, pause())
    },
    get startupGrace() {
      return random.pick(SETTLING)
    },
    pause: 0,
    get barrierLag() {
      return random.pick(BEHIND)
    },
  }
}

/** @param bounds the present bounds of the rows */
export function promptRounds(
  repairer: Repairer,
  time: ServiceClock,
  random: Random,
  pause: () => Millis,
  bounds: () => WatermarkMap,
): void {
  const prompt = (): void => {
    const { segments } = repairer
    if (segments.length > 0) {
      const floors = segments.map(({ keyspace, range }) =>
        Math.min(...getRangeSpans(keyspace, range).map((span) => bounds().least(span).floor)),
      )
      // Mostly the piece with the lowest floor, as an agent does.
      const least = floors.indexOf(Math.min(...floors))
      const { keyspace, range } = at(
        segments,
        random.int(3) === 0 ? random.int(segments.length) : least,
      )
      repairer.hasten(keyspace, range)
      // Only a disputed piece is compared by others than its first replica.
      if (random.int(2) === 0) repairer.dispute(keyIn(at(getRangeSpans(keyspace, range), 0)))
    }
    plan()
  }
  const plan = (): void => {
    time.after(random.between(0, 2 * pause()), prompt)
  }
  plan()
}

/** A storage key in a span of tokens. Without bytes for a token, zeros stand for the least one. */
function keyIn({ from }: Span): Uint8Array {
  const key = new Uint8Array(from.length + TOKEN_BYTES)
  key.set(from)
  return key
}
