/** Exhaustive searches of the specifications, and planted bugs that those searches must find. */
import { afterAll, describe, expect, test } from '@jest/globals'
import { soaking } from '../harness/soak.ts'
import { hasSpin, Verifier } from './spin.ts'

const testWithSpin = hasSpin ? test : test.skip

type Parameters = Readonly<Record<string, number>>

interface Case {
  readonly title: string
  /** README.md explains the parameters. */
  readonly bounds: Parameters
  /** Planted bugs that violate a property within these bounds. */
  readonly bugs?: readonly string[]
  /** Only the soak searches the correct model. With 'all', the same holds for the bugs. */
  readonly soak?: 'search' | 'all'
}

const LOCK_CASES: readonly Case[] = [
  {
    title: 'a live lease is revoked during a reconfiguration',
    bounds: { HELD: 1, PREPARES: 2, RECONFIGURATIONS: 1, REVOCATIONS: 1 },
    bugs: ['STALE_TAKEOVER', 'NO_LEASE_TIMERS', 'ONE_SOURCE'],
  },
  {
    title: 'a proposer restarts among three ballots',
    bounds: { PREPARES: 3, LEASE_ENDS: 1 },
    bugs: ['REPEATED_PROMISE'],
  },
  {
    title: 'an acceptor restarts after it has revoked a lease',
    bounds: { HELD: 1, PREPARES: 1, RESTARTS: 1, REVOCATIONS: 1 },
    bugs: ['LOST_REVOCATION'],
  },
  {
    title: 'a stale disk has lost the record of a reconfiguration',
    bounds: {
      ...{ RECONFIGURED: 1, HELD: 1, PREPARES: 1, RECONFIGURATIONS: 1 },
      ...{ STALE_DISKS: 1, LOST_RECORDS: 1 },
    },
    bugs: ['EARLY_RESUME'],
  },
  {
    title: 'a recovery happens while the lock is held or released',
    bounds: { HELD: 1, PREPARES: 1, RECOVERY: 1, RELEASES: 1 },
    bugs: ['NO_GRACE_PERIOD', 'NO_CLOCK_FLOOR'],
  },
  {
    title: 'an ephemeral ring is forgotten, and its successor is reconfigured',
    bounds: { HELD: 1, PREPARES: 1, EPHEMERAL: 1, RECONFIGURATIONS: 1 },
    bugs: ['MISSED_FIRST_CONFIG'],
  },
  {
    title: 'a recovery is followed by a reconfiguration',
    bounds: { HELD: 1, PREPARES: 1, RECOVERY: 1, RECONFIGURATIONS: 1 },
    bugs: ['TRANSFER_IN_GRACE'],
    soak: 'search',
  },
  {
    title: 'the last token before a recovery follows an acceptor restart',
    bounds: { RESTARTED: 1, HELD: 1, PREPARES: 1, RECOVERY: 1 },
    bugs: ['LONG_STRIDE'],
  },
  {
    title: 'an acceptor restarts before, during or after a recovery',
    bounds: { HELD: 1, PREPARES: 1, RECOVERY: 1, RECONFIGURATIONS: 1, RESTARTS: 1 },
    soak: 'all',
  },
  {
    title: 'a release races with an acceptor restart and revocations',
    bounds: { HELD: 1, PREPARES: 1, RELEASES: 1, RESTARTS: 1, REVOCATIONS: 1 },
    bugs: ['NO_CEILING'],
    soak: 'search',
  },
  {
    title: 'a release races with a reconfiguration',
    bounds: { HELD: 1, PREPARES: 1, RELEASES: 1, RECONFIGURATIONS: 1 },
    bugs: ['NO_FLOOR'],
    soak: 'search',
  },
  {
    title: 'a disk is rolled back during a reconfiguration',
    bounds: { HELD: 1, PREPARES: 1, RECONFIGURATIONS: 1, STALE_DISKS: 1, LOST_RECORDS: 1 },
    bugs: ['STALE_TRANSFER'],
    soak: 'search',
  },
  {
    title: 'a disk is rolled back while two ballots race with a reconfiguration',
    bounds: { PREPARES: 2, RECONFIGURATIONS: 1, STALE_DISKS: 1 },
    soak: 'all',
  },
  {
    title: 'a stale acceptor resumes in a second reconfiguration',
    bounds: {
      ...{ RECONFIGURED: 1, HELD: 1, PREPARES: 1, RECONFIGURATIONS: 2 },
      ...{ STALE_DISKS: 1, LOST_RECORDS: 1 },
    },
    soak: 'all',
  },
  {
    title: 'a lock is released, and freed again by a new ballot',
    bounds: { PREPARES: 2, RELEASES: 1, DISOWNS: 1 },
    soak: 'all',
  },
  {
    title: 'a lease ends while a forgotten ephemeral ring is replaced',
    bounds: { HELD: 1, PREPARES: 1, EPHEMERAL: 1, RECONFIGURATIONS: 1, LEASE_ENDS: 1 },
    soak: 'all',
  },
  {
    title: 'a live lease is revoked during two reconfigurations',
    bounds: { HELD: 1, PREPARES: 1, RECONFIGURATIONS: 2, REVOCATIONS: 1 },
    soak: 'all',
  },
  {
    title: 'an acceptor restarts while a live lease is revoked during a reconfiguration',
    bounds: { HELD: 1, PREPARES: 2, RECONFIGURATIONS: 1, REVOCATIONS: 1, RESTARTS: 1 },
    soak: 'all',
  },
  {
    title: 'two releases race with a reconfiguration',
    bounds: { HELD: 1, PREPARES: 1, RELEASES: 2, RECONFIGURATIONS: 1 },
    bugs: ['LOWERED_PROMISE'],
    soak: 'all',
  },
]

const RING_CASES: readonly Case[] = [
  {
    title: '3 acceptors see 3 ballots',
    bounds: { ACCEPTORS: 3, BALLOTS: 3 },
    bugs: ['IGNORED_SILENCE', 'EAGER_DISCARD'],
  },
  { title: '3 acceptors see 4 ballots', bounds: { ACCEPTORS: 3, BALLOTS: 4 }, soak: 'all' },
  { title: '4 acceptors see 3 ballots', bounds: { ACCEPTORS: 4, BALLOTS: 3 }, soak: 'all' },
]

const locks = new Verifier('search.pml', '-O1')
const ring = new Verifier('ring.pml', '-O0')
afterAll(() => [locks, ring].forEach((verifier) => verifier.remove()))

/** Returns the violated assertion and the steps that lead to it, or null if there is none. */
function findViolation(verifier: Verifier, parameters: Parameters) {
  const { error } = verifier.run({ parameters, maxDepth: 10_000, tableBits: soaking ? 25 : 21 })
  return error === null ? null : { error, steps: verifier.replay(parameters) }
}

describe.each([
  { model: 'locks.pml', verifier: locks, cases: LOCK_CASES, property: /holders|lastToken/ },
  { model: 'ring.pml', verifier: ring, cases: RING_CASES, property: /chosen/ },
])('$model', ({ model, verifier, cases, property }) => {
  for (const { title, bounds, bugs = [], soak } of cases) {
    if (soak === 'all' && !soaking) continue
    if (soak === undefined || soaking)
      testWithSpin(`is safe when ${title}`, () => {
        expect(findViolation(verifier, bounds)).toBeNull()
      })
    for (const bug of bugs)
      testWithSpin(`is unsafe with the planted bug ${bug} when ${title}`, () => {
        const violation = findViolation(verifier, { ...bounds, BUG: Verifier.findBug(model, bug) })
        expect(violation?.error).toMatch(property)
        expect(violation?.steps.length).toBeGreaterThan(0)
      })
  }
})

testWithSpin(
  'a stale disk that is never detected can give a lock two holders: a known limit',
  () => {
    const bounds = { HELD: 1, PREPARES: 1, STALE_DISKS: 1, UNDETECTED: 1 }
    expect(findViolation(locks, bounds)?.error).toMatch(/holders/)
  },
)
