/**
 * Implements `murmur contract`, which tests a storage engine against every rule of the engine
 * contract.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { loadEngine } from '../../agent/load-engine.ts'
import { openValidatedEngine, type NamedEngine } from '../../agent/open-storage.ts'
import { SupervisedEngine } from '../../agent/supervised-engine.ts'
import { DiskReserve } from '../../../../agent/disk/free-space.ts'
import { msg } from '../../../../base/text/message.ts'
import { errorMessage } from '../../../../base/text/error-details.ts'
import { OperatorError } from '../../../../agent/failure.ts'
import {
  expectThat,
  type ContractCase,
  type ContractFixtureFactory,
} from '../../core/contract/case.ts'
import {
  batchesForever,
  checkBatches,
  engineContract,
} from '../../core/contract/engine-contract.ts'
import { StorageError, ALL_KEYS, type Engine } from '../../../../base/storage.ts'
import type { CommandContext } from '../../../../cli/command-context.ts'
import { CommandFailure, EXIT_FAILURE, usageError } from '../../../../cli/failure.ts'
import { getSelfInvocation } from '../../../common/cli/self-invocation.ts'
import { createContractDirectory, formatRuleResult, type RuleResult } from '../contract-run.ts'

export interface ContractOptions {
  readonly keyBytes: number
  readonly json?: boolean
  /** Internal: the directory in which this process writes until its parent kills it. */
  readonly untilKilled?: string
}

/**
 * The number of acknowledged batches before each kill. The kill aims for the middle of the next
 * batch. On a busy machine it may fall between two batches and then proves nothing.
 */
const BATCHES_BEFORE_KILL = [3, 5, 8, 13]

const BATCH_ACK_PREFIX = 'written: batch '

const POWER_LOSS_NOTE =
  'Not tested: whether rows survive a power loss. Many engines sync only when configured to.\n'

/**
 * Runs the rules and prints the result of each.
 * @throws {CommandFailure} if a rule fails or the engine cannot be tested
 */
export async function testEngine(
  name: string,
  { json = false, keyBytes }: ContractOptions,
  context: CommandContext,
): Promise<void> {
  const directory = await createContractDirectory()
  const stop = new AbortController()
  const removeStopHandler = context.onStop(() => stop.abort())
  try {
    const engine = await loadEngine(name)
    await checkEmpty(engine, directory)
    const results: RuleResult[] = []
    const createFixture = createEngineFactory(engine, directory)
    for (const { name: rule, run } of [
      ...engineContract(createFixture, 1, keyBytes),
      createCrashTest(engine, directory),
    ]) {
      const result = await run().then(
        () => ({ rule, problem: null }),
        (error: unknown) => ({ rule, problem: errorMessage(error) }),
      )
      // Stop only between rules, because each rule empties the engine when it finishes.
      if (stop.signal.aborted) throw new CommandFailure('Interrupted before all checks had run.')
      results.push(result)
      if (!json) context.out.write(`${formatRuleResult(result)}\n`)
    }
    context.out.write(json ? `${JSON.stringify(results)}\n` : POWER_LOSS_NOTE)
    const failed = results.filter(({ problem }) => problem !== null).length
    if (failed > 0)
      throw new CommandFailure(`${failed} of ${results.length} checks failed.`, EXIT_FAILURE)
  } catch (error) {
    if (error instanceof OperatorError)
      throw usageError(msg`${error.unrendered.message} ${error.unrendered.next}`)
    throw error instanceof StorageError ? usageError(`${error.message} ${error.next}`) : error
  } finally {
    removeStopHandler()
    await rm(directory, { recursive: true, force: true })
  }
}

/**
 * Kills a child process while it writes. An out-of-process engine keeps running, so for such an
 * engine this tests only a broken connection.
 */
function createCrashTest(engine: NamedEngine, directory: string): ContractCase {
  return {
    name: 'keeps writes atomic, and loses no acknowledged write, when its process is killed',
    run: async () => {
      const engineDir = join(directory, 'killed')
      for (const batches of BATCHES_BEFORE_KILL) {
        const emptied = await openWatchedEngine(engine, engineDir)
        await emptied.drop(ALL_KEYS)
        await emptied.close()
        const acknowledged = await killAfter(batches, engine.name, engineDir)
        const reopened = await openWatchedEngine(engine, engineDir)
        try {
          expectThat(acknowledged >= batches, `${batches} writes to succeed in a child process`)
          await checkBatches(reopened, acknowledged)
        } finally {
          await reopened.drop(ALL_KEYS).catch(() => undefined)
          await reopened.close()
        }
      }
    },
  }
}

/** @returns the number of the last batch that the child process acknowledged */
async function killAfter(batches: number, engine: string, engineDir: string): Promise<number> {
  const { program, args } = getSelfInvocation()
  const child = spawn(program, [...args, 'contract', engine, '--until-killed', engineDir], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const exited = once(child, 'exit')
  let last = 0
  let firstAt = 0
  for await (const line of createInterface({ input: child.stdout })) {
    // An engine may print lines of its own.
    if (line !== `${BATCH_ACK_PREFIX}${last + 1}`) continue
    last++
    const now = performance.now()
    if (last === 1) firstAt = now
    const batchDurationMs = (now - firstAt) / (batches - 1)
    if (last === batches) setTimeout(() => child.kill('SIGKILL'), batchDurationMs / 2)
  }
  await exited
  return last
}

/** Writes batches to the engine indefinitely, and prints an acknowledgement for each. */
export async function writeUntilKilled(
  name: string,
  directory: string,
  context: CommandContext,
): Promise<void> {
  const engine = await openWatchedEngine(await loadEngine(name), directory)
  const stop = new AbortController()
  const removeStopHandler = context.onStop(() => stop.abort())
  for await (const number of batchesForever(engine)) {
    if (stop.signal.aborted) break
    context.out.write(`\n${BATCH_ACK_PREFIX}${number}\n`)
  }
  removeStopHandler()
}

/** @throws {CommandFailure} if the engine holds rows, which the tests would delete */
async function checkEmpty(engine: NamedEngine, directory: string): Promise<void> {
  const opened = await openWatchedEngine(engine, join(directory, 'first'))
  try {
    for await (const batch of opened.scan(ALL_KEYS))
      if (batch.length > 0)
        throw usageError(
          `The storage engine ${engine.name} is not empty, and the checks would delete its data. Use an empty one.`,
        )
  } finally {
    await opened.close()
  }
}

/**
 * Opens the engine in a fresh directory for each rule. It is also emptied before and after each
 * rule, in case it stores its rows elsewhere.
 */
function createEngineFactory(
  engine: NamedEngine,
  directory: string,
): ContractFixtureFactory<Engine> {
  let fixtureCount = 0
  return async () => {
    const engineDir = join(directory, String(++fixtureCount))
    let subject = await openWatchedEngine(engine, engineDir)
    await subject.drop(ALL_KEYS)
    return {
      subject,
      reopen: async () => {
        await subject.close()
        return (subject = await openWatchedEngine(engine, engineDir))
      },
      end: async () => {
        await subject.drop(ALL_KEYS).catch(() => undefined)
        await subject.close()
      },
    }
  }
}

/** Opens the engine as an agent would, with a timeout on each operation. */
async function openWatchedEngine(engine: NamedEngine, directory: string): Promise<Engine> {
  await mkdir(directory, { recursive: true })
  const watchOptions = { name: engine.name, diskReserve: new DiskReserve(directory, 0) }
  return new SupervisedEngine(await openValidatedEngine(engine, directory), watchOptions)
}
