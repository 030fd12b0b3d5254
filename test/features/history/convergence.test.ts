/** Tests the verdict of `murmur convergence`, and its text. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import type { ConvergenceResponse } from '../../../src/client/api/history-schemas.ts'
import { formatConvergence } from '../../../src/features/history/cli/convergence-layout.ts'
import { judgeAgreement, listCountedMembers } from '../../../src/features/history/core/agreement.ts'

const member = fc.record({
  role: fc.constantFrom('storing', 'storing', 'tie-breaker', 'application-host', 'gossip-only'),
  gone: fc.constantFrom(null, null, null, 'left'),
  isInRing: fc.boolean(),
  side: fc.boolean(),
})

test('at most one side of a partition passes, and a whole cluster does', async () => {
  await fc.assert(
    fc.property(fc.array(member, { maxLength: 8 }), fc.boolean(), (drawn, hasRing) => {
      const first = { role: 'storing', gone: null, isInRing: true, side: true } as const
      const known = [first, ...drawn].map((it, i) => ({ ...it, hostId: `n${i}` }))
      const agents = known.filter(({ role, gone }) => role !== 'gossip-only' && gone === null)
      const members = agents.filter((it) => it.isInRing && it.role !== 'application-host')
      const counted = listCountedMembers(hasRing ? { members } : undefined, known)
      const passes = ([origin, ...others]: typeof agents): boolean => {
        const reports = others.map(({ hostId }) => ({ hostId, millis: 1, differs: [] }))
        return !!origin && judgeAgreement(origin.hostId, counted, reports).converged !== false
      }
      const sides = [true, false].map((side) => agents.filter((it) => it.side === side))
      expect(sides.filter(passes).length).toBeLessThanOrEqual(1)
      expect([passes(agents), passes(agents.toReversed())]).toEqual([true, true])
    }),
    { seed: 1, numRuns: 500 },
  )
})

test.each([
  { reached: ['n2', 'n3'], expected: { converged: true, agreeing: 3, total: 4 } },
  { reached: ['n2', 'host'], expected: { converged: false, agreeing: 2, total: 4 } },
])('a probe that reaches $reached in a ring of four gives $expected', ({ reached, expected }) => {
  const reports = reached.map((hostId) => ({ hostId, millis: 1, differs: [] }))
  expect(judgeAgreement('n1', ['n1', 'n2', 'n3', 'n4'], reports)).toEqual(expected)
})

function format(change: Partial<ConvergenceResponse['members'][number]>, converged: boolean) {
  const times = { millis: 1, uncertainty: 1, differs: [], epoch: 1, members: 2 }
  return formatConvergence([
    {
      ...{ origin: 'n1', converged, medianMs: 1, slowestMs: 1, epoch: 1, memberCount: 2 },
      ...{ agreeing: 4, total: 5, unmeasured: [{ name: 'n3', hostId: '', code: 'down', why: '' }] },
      members: [{ name: 'n2', hostId: 'n2', dc: 'dc1', ...times, ...change }],
    },
  ])
}

test('the verdict has the count of those that agree', () => {
  expect(format({}, true).at(-1)).toContain('4 of 5')
})

test('the arrival at a member that could not be asked is unknown', () => {
  expect(format({ millis: null, why: 'timeout' }, false).join()).not.toMatch(/never/i)
  expect(format({ millis: null }, false).join()).toMatch(/never/i)
})
