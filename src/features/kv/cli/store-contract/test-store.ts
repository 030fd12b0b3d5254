/** Implements `murmur contract --store`, which tests an external store on a cluster of real agents. */
import { setMaxListeners } from 'node:events'
import { rm } from 'node:fs/promises'
import { runAbortable, type CommandContext } from '../../../../cli/command-context.js'
import { CommandFailure, usageError } from '../../../../cli/failure.js'
import { ClientError } from '../../../../client/client-error.js'
import { ContractError } from '../../core/contract/case.js'
import { createContractDirectory, formatRuleResult, type RuleResult } from '../contract-run.js'
import { DEPARTURE_RULES } from './departure-rules.js'
import { createJoinRules } from './join-rules.js'
import { reservePortBlock } from './port-block.js'
import { STABLE_RING_RULES } from './stable-ring-rules.js'
import type { StoreRule } from './store-rule.js'
import { TestCluster } from './test-cluster.js'
import { KeyViolation } from './violation.js'

interface StoreRuleResult extends RuleResult {
  readonly code: string
  readonly key: string | null
  readonly section: string
}

const UNTESTED_NOTE = 'Not tested: repair, and whether rows survive a power loss.\n'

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
      const results = await withCluster({ command, directory, interrupt }, context, (cluster) =>
        runRules(cluster, isJson, context),
      )
      hasFailed = results.some(({ problem }) => problem !== null)
      if (isJson) context.out.write(`${JSON.stringify(results)}\n`)
      else if (!hasFailed) context.out.write(UNTESTED_NOTE)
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

async function withCluster<T>(
  { command, directory, interrupt }: { command: string; directory: string; interrupt: AbortSignal },
  context: CommandContext,
  work: (cluster: TestCluster) => Promise<T>,
): Promise<T> {
  const ports = await reservePortBlock()
  const stop = new AbortController()
  setMaxListeners(0, stop.signal)
  interrupt.addEventListener('abort', () => stop.abort())
  // The user's settings could point the agents at a real cluster.
  const env = Object.fromEntries(
    Object.entries(context.env).filter(([name]) => !name.startsWith('MURMUR_')),
  )
  const cluster = new TestCluster({
    command,
    cwd: context.cwd,
    env,
    directory,
    ports,
    signal: stop.signal,
  })
  try {
    interrupt.throwIfAborted()
    return await work(cluster)
  } finally {
    stop.abort()
    await cluster.close()
    await ports.release()
  }
}

async function runRules(
  cluster: TestCluster,
  isJson: boolean,
  { out, err }: CommandContext,
): Promise<StoreRuleResult[]> {
  const rules = [...STABLE_RING_RULES, ...createJoinRules(), ...DEPARTURE_RULES]
  const results: StoreRuleResult[] = []
  if (!isJson)
    out.write(`Testing ${rules.length} rules on a local cluster. This takes about two minutes.\n`)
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

async function runRule(rule: StoreRule, cluster: TestCluster): Promise<StoreRuleResult> {
  const section = `docs/own-data.md#${rule.section}`
  const passed = { code: rule.code, rule: rule.name, problem: null, key: null, section }
  try {
    await rule.run(cluster)
    return passed
  } catch (error) {
    if (!(error instanceof ContractError)) throw error
    return {
      ...passed,
      problem: error.message,
      key: error instanceof KeyViolation ? error.key : null,
    }
  }
}

function formatResult(result: StoreRuleResult): string {
  const { problem, key, section } = result
  const details = [...(key === null ? [] : [`Key: ${key}`]), `See: ${section}`]
  return [formatRuleResult(result), ...(problem === null ? [] : details)].join('\n        ')
}
