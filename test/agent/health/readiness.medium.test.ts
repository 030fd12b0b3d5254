/** Checks the definition of readiness for every combination of its inputs. */
import { isDeepStrictEqual } from 'node:util'
import { expect, test } from '@jest/globals'
import { computeReadiness, type ReadinessInputs } from '../../../src/agent/health/readiness.ts'
import { REPLICA_STATES } from '../../../src/reports/replica-state.ts'

const VALUES: { readonly [Name in keyof ReadinessInputs]: readonly ReadinessInputs[Name][] } = {
  isStopping: [false, true],
  hasStarted: [true, false],
  banned: [undefined, 'Removed.'],
  rejected: [undefined, 'Wrong rack.'],
  lockedOut: [undefined, 'Another key.'],
  lostAddress: [undefined, 'Gone.'],
  storeProblems: [[]],
  seedProblems: [[], [{ code: 'seed.silent', message: 'A seed is silent.' }]],
  hasRing: [true, false],
  ringSize: [0, 1, 3],
  isSearchingForPeers: [true, false],
  isInLockGrace: [false, true],
  isTakingItsPlace: [false, true],
  replicaState: [undefined, ...REPLICA_STATES],
}

const COMBINATIONS = Object.entries(VALUES).reduce<object[]>(
  (partial, [name, values]) =>
    partial.flatMap((inputs) => values.map((value) => ({ ...inputs, [name]: value }))),
  [{}],
) as ReadinessInputs[]

const ALL_INPUTS = COMBINATIONS.filter(({ hasRing, ringSize }) => hasRing || ringSize === 0)

const isAlone = (node: ReadinessInputs): boolean => node.seedProblems.length > 0

/** The conditions under which a node must not be ready, by precedence. */
const NOT_READY: readonly (readonly [string, (node: ReadinessInputs) => boolean])[] = [
  ['stopping', (node) => node.isStopping],
  ['starting', (node) => !node.hasStarted],
  ['node.banned', (node) => node.banned !== undefined],
  ['node.outside', (node) => node.rejected !== undefined],
  ['key.unknown', (node) => node.lockedOut !== undefined],
  ['seed.silent', (node) => isAlone(node) && node.ringSize === 0],
  ['seed.silent', (node) => isAlone(node) && node.ringSize > 1 && node.isSearchingForPeers],
  ['locks.quiet', (node) => node.isInLockGrace],
  ['ring.joining', (node) => node.isTakingItsPlace],
  ['rows.stalled', (node) => node.replicaState === 'stalled'],
]

test('a node is ready unless a listed condition holds, and reports the first that does', () => {
  expect(ALL_INPUTS).toHaveLength(40_960)
  const mismatches = ALL_INPUTS.flatMap((node) => {
    const [code] = NOT_READY.find(([, holds]) => holds(node)) ?? []
    const { ready, reasons } = computeReadiness(node)
    const actual = [ready, ...reasons.map((reason) => reason.code)]
    const expected = code === undefined ? [true] : [false, code]
    return isDeepStrictEqual(actual, expected) ? [] : [{ node, actual, expected }]
  })
  expect(mismatches[0]).toBeUndefined()
})

test('a ready node warns exactly if it has lost its address, has no ring, serves no rows or has met no other member', () => {
  for (const node of ALL_INPUTS.filter((each) => computeReadiness(each).ready)) {
    const isImpaired =
      node.lostAddress !== undefined ||
      ![undefined, 'serving', 'store-down'].includes(node.replicaState)
    const mustWarn = !node.hasRing || isImpaired || (isAlone(node) && node.ringSize > 1)
    expect([node, computeReadiness(node).warnings !== undefined]).toEqual([node, mustWarn])
  }
})

test('the problem of an external store is a warning, and leaves readiness as it is', () => {
  const storeProblems = [{ code: 'store.silent', message: 'The store is silent.' }]
  const isWrong = (node: ReadinessInputs): boolean => {
    const { ready, warnings } = computeReadiness({ ...node, storeProblems })
    return ready !== computeReadiness(node).ready || ready !== (warnings !== undefined)
  }
  expect(ALL_INPUTS.filter(isWrong)).toEqual([])
})

test('after the search for peers, the readiness of a ring member does not depend on them', () => {
  const members = ALL_INPUTS.filter((node) => node.ringSize > 0 && !node.isSearchingForPeers)
  const dependsOnPeers = (node: ReadinessInputs): boolean => {
    const withPeers = {
      ...node,
      seedProblems: [],
      // Only the end of a stall does not depend on peers.
      replicaState: node.replicaState === 'stalled' ? node.replicaState : undefined,
    }
    return computeReadiness(node).ready !== computeReadiness(withPeers).ready
  }
  expect(members.find(dependsOnPeers)).toBeUndefined()
})
