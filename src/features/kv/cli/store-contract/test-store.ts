/** Implements `murmur contract --store`, which tests an external store on a cluster of real agents. */
import { rm } from 'node:fs/promises'
import { runAbortable, type CommandContext } from '../../../../cli/command-context.ts'
import { CommandFailure, usageError } from '../../../../cli/failure.ts'
import { ClientError } from '../../../../client/client-error.ts'
import { getSelfInvocation } from '../../../common/cli/self-invocation.ts'
import { createContractDirectory, formatRuleResult, type RuleResult } from '../contract-run.ts'
import { createDepartureRules } from './departure-rules.ts'
import { FOREIGN_RING_RULE } from './foreign-ring-rule.ts'
import { createJoinRules } from './join-rules.ts'
import { STABLE_RING_RULES } from './stable-ring-rules.ts'
import type { StoreRule } from './store-rule.ts'
import { withCluster, type TestCluster } from './test-cluster.ts'
import { RuleSkipped, RuleViolation } from './violation.ts'

interface StoreRuleResult extends RuleResult {
  readonly code: string
  readonly key: string | null
  readonly section: string
  readonly cause: string | null
  /** The end of the log of a store that crashed or made no progress. */
  readonly log: string | null
  /** What the rule could not test with this store. */
  readonly skipped: string | null
}

const UNTESTED = [
  'repair and catching up',
  'whether rows survive a power loss',
  'clocks that differ: versions from the clock alone pass',
  'the second epoch check of a write, unless storage is slow enough to expose it',
  'authentication and encryption between stores',
  'keys, values and messages beyond the sizes in docs/limits.md',
  'memory and speed with much data',
]

/**
 * Runs the rules until one fails, because each continues from the state that the last one left.
 * @throws {CommandFailure} if a rule fails or the store cannot be tested
 */
export async function testStore(
  command: string,
  isJson: boolean,
  context: CommandContext,
): Promise<void> {
  await runAbortable(context, async (interrupt) => {
    const directory = await createContractDirectory()
    let hasFailed = false
    try {
      const { cwd, env } = context
      const options = {
        command,
        murmur: getSelfInvocation(),
        cwd,
        env,
        directory,
        signal: interrupt,
      }
      const results = await withCluster(options, (cluster) => runRules(cluster, isJson, context))
      hasFailed = results.some(({ problem }) => problem !== null)
      if (isJson) context.out.write(`${JSON.stringify(results)}\n`)
      else if (!hasFailed) context.out.write(formatUntested(results))
    } catch (error) {
      if (interrupt.aborted) throw new CommandFailure('Interrupted before all checks had run.')
      throw error instanceof ClientError
        ? usageError(`Cannot run the test: ${error.message}`)
        : error
    } finally {
      if (!hasFailed) await rm(directory, { recursive: true, force: true, maxRetries: 5 })
    }
    if (hasFailed)
      throw new CommandFailure(
        `The store broke a rule, so the test stopped. Logs and data are in ${directory}.`,
      )
  })
}

/** Returns the rules of one run, in their order. */
export function createStoreRules(): StoreRule[] {
  return [...STABLE_RING_RULES, ...createJoinRules(), ...createDepartureRules(), FOREIGN_RING_RULE]
}

async function runRules(
  cluster: TestCluster,
  isJson: boolean,
  { out, err }: CommandContext,
): Promise<StoreRuleResult[]> {
  const rules = createStoreRules()
  const results: StoreRuleResult[] = []
  if (!isJson)
    out.write(`Testing ${rules.length} rules on a local cluster. This takes a few minutes.\n`)
  for (const rule of rules) {
    const result = await runRule(rule, cluster)
    results.push(result)
    const line = `[${String(results.length).padStart(2)}/${rules.length}] ${formatResult(result)}\n`
    if (!isJson) out.write(line)
    else if (err.terminal) err.write(line)
    if (result.problem !== null) break
  }
  return results
}

export async function runRule(rule: StoreRule, cluster: TestCluster): Promise<StoreRuleResult> {
  const section = `docs/own-data.md#${rule.section}`
  const passed = {
    code: rule.code,
    rule: rule.name,
    problem: null,
    key: null,
    section,
    cause: null,
    log: null,
    skipped: null,
  }
  try {
    await rule.run(cluster)
    await cluster.checkReplicas(rule.affectsAllRows ? 'all' : 'written')
    return passed
  } catch (error) {
    if (error instanceof RuleSkipped) return { ...passed, skipped: error.message }
    if (!(error instanceof RuleViolation)) throw error
    const { key = null, likelyCause: cause = rule.likelyCause, log = '' } = error.details
    return { ...passed, problem: error.message, key, cause, log: log === '' ? null : log }
  }
}

function formatResult(result: StoreRuleResult): string {
  const { rule, problem, key, cause, log, skipped, section } = result
  if (skipped !== null) return `SKIP  It ${rule}.`
  if (problem === null) return formatRuleResult(result)
  const logLines = log?.split('\n').map((line) => `  ${line}`) ?? []
  return [
    formatRuleResult(result),
    ...(key === null ? [] : [`Key: ${key}`]),
    `Likely cause: ${cause}`,
    `See: ${section}`,
    ...(log === null ? [] : ["The store's last output:", ...logLines]),
  ].join('\n        ')
}

function formatUntested(results: readonly StoreRuleResult[]): string {
  const items = [...results.flatMap(({ skipped }) => skipped ?? []), ...UNTESTED]
  return `Not tested:\n${items.map((item) => `  - ${item}\n`).join('')}`
}
