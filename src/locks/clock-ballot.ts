/** Derives ballots, and so fencing tokens, from the time, where earlier ballots are forgotten. */

/**
 * Ballots reserved for each millisecond of wall time since 2020. No cluster uses ballots this fast.
 * Tokens stay below 2 ** 48 until 2089.
 */
const BALLOTS_PER_MS = 128
const YEAR_2020_EPOCH_MS = 1_577_836_800_000
/** Leaves room below `SENT_BALLOT_LIMIT`, whatever a clock shows. */
const MAX_CLOCK_BALLOT = 2 ** 52

/**
 * Returns a ballot above all those that any ring has used until `time`, provided that wall clocks
 * are not set back.
 *
 * @param time epoch milliseconds
 */
export function toClockBallot(time: number): number {
  const elapsedMs = Math.max(0, Math.floor(time - YEAR_2020_EPOCH_MS))
  return Math.min(elapsedMs * BALLOTS_PER_MS, MAX_CLOCK_BALLOT)
}

/** Returns the earliest time whose clock ballot is at least `ballot`. 0 for no ballot. */
export function toBallotTime(ballot: number): number {
  return ballot === 0 ? 0 : YEAR_2020_EPOCH_MS + Math.ceil(ballot / BALLOTS_PER_MS)
}
