/** Selects test files by tier. test/README.md describes the tiers. */
import { isPlatformTest } from './platform-tests.mjs'

/** @typedef {(path: string) => boolean} Selection takes a path relative to the project */

/**
 * @param {...string} kinds
 * @returns {Selection}
 */
function defineTier(...kinds) {
  return (path) => kinds.includes(/\.(medium|slow|release)\.test\.ts$/.exec(path)?.[1] ?? 'quick')
}

const isPortable = defineTier('quick', 'medium')

/** `npm test -- --NAME` runs the selection of that name. */
export const SELECTIONS = {
  quick: defineTier('quick'),
  slow: defineTier('medium', 'slow'),
  release: defineTier('release'),
  platform: (/** @type {string} */ path) => isPortable(path) && isPlatformTest(path),
}
