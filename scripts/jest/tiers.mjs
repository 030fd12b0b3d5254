/** Selects test files by tier, and for the other versions of Node. test/README.md describes both. */

/**
 * @typedef {{ includes: (path: string) => boolean, isPlatformOnly: boolean }} Selection paths are
 *   relative to the project. `isPlatformOnly` keeps only the files whose result can depend on the
 *   version of Node
 */

/**
 * The tests that a landing runs on every version of Node: a real cluster, the protocol traces, and
 * the code that is closest to Node's sockets, processes and ciphers.
 */
const EVERY_NODE_FOLDERS = [
  ...['end-to-end', 'golden', 'compose', 'membership'],
  ...['agent/net', 'agent/process', 'features/security'],
]
/** Voters on different versions of Node must plan the same bytes. */
const RELEASED_PLANNER = 'test/released/planner.medium.test.ts'

/** @param {string} path */
function getKind(path) {
  return /\.(medium|slow|release)\.test\.ts$/.exec(path)?.[1] ?? 'quick'
}

/** @param {string} path */
function runsOnEveryNode(path) {
  return EVERY_NODE_FOLDERS.some((folder) => path.startsWith(`test/${folder}/`))
}

/** @param {string} path */
function runsOnOldestNodeAtLanding(path) {
  return getKind(path) === 'quick' || runsOnEveryNode(path) || path === RELEASED_PLANNER
}

/**
 * @param {...string} kinds
 * @returns {Selection}
 */
function defineTier(...kinds) {
  return { includes: (path) => kinds.includes(getKind(path)), isPlatformOnly: false }
}

/**
 * @param {(path: string) => boolean} isWanted
 * @returns {Selection}
 */
function definePlatformSelection(isWanted) {
  const portable = defineTier('quick', 'medium')
  return { includes: (path) => portable.includes(path) && isWanted(path), isPlatformOnly: true }
}

/** `npm test -- --NAME` runs the selection of that name. .ci/stages.tsv lists those that CI runs. */
export const SELECTIONS = {
  quick: defineTier('quick'),
  slow: defineTier('medium', 'slow'),
  release: defineTier('release'),
  platform: definePlatformSelection(() => true),
  'oldest-node': definePlatformSelection(runsOnOldestNodeAtLanding),
  'oldest-node-release': definePlatformSelection((path) => !runsOnOldestNodeAtLanding(path)),
  'newest-node': definePlatformSelection(runsOnEveryNode),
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
