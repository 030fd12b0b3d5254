/**
 * Lets a test choose between the seeds and sizes for CI and those for `npm run soak`, which
 * sets MURMUR_SOAK=1.
 */

/** True in the long-running soak run. */
export const soaking = process.env['MURMUR_SOAK'] === '1'

/** @returns `full` in the soak run, otherwise `quick` */
export function sample<T>(full: T, quick: T): T {
  return soaking ? full : quick
}

/**
 * @returns all seeds in the soak run, otherwise only the first, since further seeds rarely find
 *   more
 */
export function seeds(...all: readonly number[]): readonly number[] {
  return sample(all, all.slice(0, 1))
}
