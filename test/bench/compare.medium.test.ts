import { expect, test } from '@jest/globals'
import { listGossipSituations } from '../../bench/compare/gossip-situations.ts'
import { listRingSituations } from '../../bench/compare/ring-situations.ts'
import { ROOT, runOnBuild } from '../../bench/compare/run-build.ts'
import type { RunResult } from '../../bench/compare/situation.ts'
import { assertDefined } from '../../src/base/assert.ts'

test('the workers of a comparison measure gossip and the ring, and report a scenario that they cannot run', async () => {
  const find = (title: string) =>
    assertDefined(
      [...listGossipSituations(), ...listRingSituations()].find((each) => each.title === title),
      title,
    )
  const update = find('12 nodes, calm, an update')
  const join = find('ring, calm, a join')
  const invalid = { ...update, title: 'invalid', scenario: { nodes: 3, unknownField: true } }
  const results = new Map<string, RunResult>()
  const requests = [update, join, invalid].map((situation) => ({ situation, seed: 1 }))
  await runOnBuild(ROOT, requests, ({ situation }, result) => results.set(situation.title, result))

  expect(results.get(update.title)).toMatchObject({
    measures: { updateLastMs: expect.any(Number), healthyMarkedDown: 0 },
  })
  expect(results.get(join.title)).toMatchObject({
    measures: { changeMs: expect.any(Number), failedRequests: 0, violations: 0 },
  })
  expect(results.get(invalid.title)).toEqual({ error: expect.stringContaining('unknownField') })
})
