/** Selects test files by tier. test/README.md describes the tiers. */

/**
 * @typedef {{ includes: (path: string) => boolean, isPlatformOnly: boolean }} Selection paths are
 *   relative to the project. `isPlatformOnly` keeps only the files that use real sockets, disks or
 *   processes
 */

/** @param {string} path */
function getKind(path) {
  return /\.(medium|slow|release)\.test\.ts$/.exec(path)?.[1] ?? 'quick'
}

/**
 * @param {...string} kinds
 * @returns {Selection}
 */
function defineTier(...kinds) {
  return { includes: (path) => kinds.includes(getKind(path)), isPlatformOnly: false }
}

/** `npm test -- --NAME` runs the selection of that name. */
export const SELECTIONS = {
  quick: defineTier('quick'),
  slow: defineTier('medium', 'slow'),
  release: defineTier('release'),
  platform: { ...defineTier('quick', 'medium'), isPlatformOnly: true },
}

/**
 * @param {Selection} selection
 * @param {readonly string[]} paths
 */
export async function selectTests({ includes, isPlatformOnly }, paths) {
  const included = paths.filter(includes)
  if (!isPlatformOnly) return included
  // Imported late, because esbuild may only just have been installed.
  const { selectPlatformTests } = await import('./platform-tests.mjs')
  return selectPlatformTests(included)
}
