/**
 * `murmur contract --store` must fail a store with any one of the planted mistakes. To save time, each
 * run has only the rule that finds the mistake, and those that prepare it. The runs whose rule leaves
 * the ring as it is share their agents.
 */
import { beforeAll, expect, test } from '@jest/globals'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { assertDefined } from '../../src/base/assert.ts'
import { getOrCompute } from '../../src/base/collections/cache.ts'
import { shellQuote } from '../../src/base/text/shell-quote.ts'
import type { TestCluster } from '../../src/features/kv/cli/store-contract/test-cluster.ts'
import { createStoreRules, runRule } from '../../src/features/kv/cli/store-contract/test-store.ts'
import { ensureBuilt } from '../harness/built.ts'
import { setUpContractRuns } from './contract-runs.ts'
import { CRASH_MESSAGE, PLANTED_MISTAKES } from './programs/variants.ts'

/** A run waits for about half of its time. */
const CONCURRENT_JOINS = 2
/** The rules that are tested while a node joins, each with those whose state it continues from. */
const JOIN_RULES: Readonly<Record<string, readonly string[]>> = {
  'epoch.stale-write': [],
  stream: ['epoch.stale-write', 'epoch.later'],
  drop: ['epoch.stale-write', 'epoch.later', 'join'],
}

const { folder, buildNodeStore, startContract, withStores } = setUpContractRuns()
const getRule = (name: string): string => assertDefined(PLANTED_MISTAKES[name], name).rule
const names = Object.keys(PLANTED_MISTAKES)
const joinNames = names.filter((name) => getRule(name) in JOIN_RULES)
const joinRuns = new Map<string, ReturnType<typeof findFailure>>()
let sharedRuns: ReturnType<typeof runOnSharedAgents>
let command = ''

beforeAll(async () => {
  await ensureBuilt()
  command = await buildNodeStore('test/store/programs/store.ts')
  sharedRuns = runOnSharedAgents(names.filter((name) => !joinNames.includes(name)))
})

const matchCodes = (rule: string): RegExp => new RegExp(`^${rule}(\\.|$)`)

/** Returns the result of the first of these rules that fails. */
async function findFailure(cluster: TestCluster, codes: readonly string[]) {
  for (const rule of createStoreRules()) {
    if (!codes.some((code) => matchCodes(code).test(rule.code))) continue
    const result = await runRule(rule, cluster)
    if (result.problem !== null) return result
  }
  return undefined
}

/** Also starts the run of the next test. */
function runWithJoin(name: string) {
  const index = joinNames.indexOf(name)
  for (const each of joinNames.slice(index, index + CONCURRENT_JOINS)) {
    const codes = ['start', ...(JOIN_RULES[getRule(each)] ?? []), getRule(each)]
    void getOrCompute(joinRuns, each, () =>
      withStores(`${command} ${shellQuote(each)}`, (cluster) => findFailure(cluster, codes)),
    )
  }
  return joinRuns.get(name)
}

/** Restarts the stores with one mistake after the other, each time with new keyspaces. */
function runOnSharedAgents(mistakes: readonly string[]) {
  const variantFile = join(folder, 'variant')
  writeFileSync(variantFile, 'correct')
  return withStores(`${command} "$(cat ${shellQuote(variantFile)})"`, async (cluster) => {
    await cluster.start()
    const run = async (variant: string, rule: string) => {
      await Promise.all(cluster.nodes.map((node) => cluster.killStore(node)))
      for (const keyspace of cluster.keyspaces) await keyspace.drop()
      await Promise.all([cluster.rows.create(3), cluster.secondRows.create(2)])
      writeFileSync(variantFile, variant)
      const check = { STORE_CHECK_FILE: cluster.checkPath }
      await Promise.all(
        cluster.nodes.map((node, i) => cluster.startStore(node, i === 0 ? check : {})),
      )
      await cluster.awaitServing()
      return findFailure(cluster, rule === 'keyspaces' ? ['rows', rule] : [rule])
    }
    const failures = new Map<string, Awaited<ReturnType<typeof run>>>()
    for (const name of mistakes) {
      // That rule comes last, because it leaves a store beside another agent.
      if (getRule(name) === 'ring.foreign')
        failures.set('correct', await run('correct', 'keyspaces'))
      failures.set(name, await run(name, getRule(name)))
    }
    return failures
  })
}

function expectFailure(name: string, failure: unknown): void {
  const code = expect.stringMatching(matchCodes(getRule(name)))
  expect(failure).toEqual(expect.objectContaining({ code, cause: expect.any(String), log: null }))
}

test.each(joinNames)('the contract fails a store in which %s', async (name) => {
  expectFailure(name, await runWithJoin(name))
})

test.each(names.filter((name) => !joinNames.includes(name)))(
  'the contract fails a store in which %s',
  async (name) => expectFailure(name, (await sharedRuns).get(name)),
)

test('the earlier mistakes leave nothing on the shared agents that fails a correct store', async () => {
  expect([...(await sharedRuns)]).toContainEqual(['correct', undefined])
})

test('the contract shows the end of the log of a store that crashes', async () => {
  const { code, out, err } = await startContract(`${command} crashing`, '--json').result
  const last = code === 2 ? err : (JSON.parse(out) as unknown[]).at(-1)
  const expected = { code: 'rows', log: expect.stringContaining(CRASH_MESSAGE) }
  expect({ code, last }).toEqual({ code: 1, last: expect.objectContaining(expected) })
})
