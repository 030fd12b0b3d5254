/**
 * `murmur contract --store` must fail a store with any one of the planted mistakes. To save time, each
 * run has only the rule that finds the mistake, and those that prepare it.
 */
import { beforeAll, expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.js'
import { getOrCompute } from '../../src/base/cache.js'
import { shellQuote } from '../../src/base/shell-quote.js'
import { createStoreRules, runRule } from '../../src/features/kv/cli/store-contract/test-store.js'
import { ensureBuilt } from '../harness/built.js'
import { setUpContractRuns } from './contract-runs.js'
import { CRASH_MESSAGE, PLANTED_MISTAKES } from './programs/variants.js'

/** A run waits for about half of its time. */
const CONCURRENT_RUNS = 3
/** The rules whose state another rule continues from, besides `start`. */
const PREPARING_RULES: Readonly<Record<string, readonly string[]>> = {
  keyspaces: ['rows'],
  stream: ['epoch.stale-write', 'epoch.later'],
  drop: ['epoch.stale-write', 'epoch.later', 'join'],
}

const { buildNodeStore, startContract, withStores } = setUpContractRuns()
const names = Object.keys(PLANTED_MISTAKES)
const runs = new Map<string, ReturnType<typeof findFailure>>()
let command = ''

beforeAll(async () => {
  await ensureBuilt()
  command = await buildNodeStore('test/store/programs/store.ts')
})

const matchCodes = (rule: string): RegExp => new RegExp(`^${rule}(\\.|$)`)

/** Returns the result of the first rule that fails. */
function findFailure(name: string) {
  const { rule } = assertDefined(PLANTED_MISTAKES[name], name)
  const preparing = ['start', ...(PREPARING_RULES[rule] ?? [])]
  const rules = createStoreRules().filter(
    ({ code }) => preparing.includes(code) || matchCodes(rule).test(code),
  )
  return withStores(`${command} ${shellQuote(name)}`, async (cluster) => {
    for (const each of rules) {
      const result = await runRule(each, cluster)
      if (result.problem !== null) return result
    }
    return undefined
  })
}

/** Also starts the runs of the next tests. */
function getFailure(name: string) {
  const index = names.indexOf(name)
  for (const each of names.slice(index, index + CONCURRENT_RUNS))
    void getOrCompute(runs, each, () => findFailure(each))
  return runs.get(name)
}

test.each(Object.entries(PLANTED_MISTAKES))(
  'the contract fails a store in which %s',
  async (name, { rule }) => {
    const code = expect.stringMatching(matchCodes(rule))
    expect(await getFailure(name)).toEqual(
      expect.objectContaining({ code, cause: expect.any(String), log: null }),
    )
  },
)

test('the contract shows the end of the log of a store that crashes', async () => {
  const { code, out, err } = await startContract(`${command} crashing`, '--json').result
  const last = code === 2 ? err : (JSON.parse(out) as unknown[]).at(-1)
  const expected = { code: 'rows', log: expect.stringContaining(CRASH_MESSAGE) }
  expect({ code, last }).toEqual({ code: 1, last: expect.objectContaining(expected) })
})
