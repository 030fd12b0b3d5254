/** Selects test files by tier. test/README.md describes the tiers. */
import { isPlatformTest } from './platform-tests.ts'

/** takes a path relative to the project */
export type Selection = (path: string) => boolean

function defineTier(...kinds: string[]): Selection {
  return (path) => kinds.includes(/\.(medium|slow|release)\.test\.ts$/.exec(path)?.[1] ?? 'quick')
}

const isPortable = defineTier('quick', 'medium')

/** `npm test -- --NAME` runs the selection of that name. */
export const SELECTIONS = {
  quick: defineTier('quick'),
  slow: defineTier('medium', 'slow'),
  release: defineTier('release'),
  platform: (path: string) => isPortable(path) && isPlatformTest(path),
}
