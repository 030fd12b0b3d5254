/**
 * Implements `murmur contract`, which tests a storage engine against every rule of the engine
 * contract.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { engineFrom } from '../../agent/data/engine-from.js'
import { openedEngine, type NamedEngine } from '../../agent/data/open-storage.js'
import { WatchedEngine } from '../../agent/data/watched-engine.js'
import { DiskReserve } from '../../agent/disk/free-room.js'
import { msg } from '../../base/message.js'
import { errorText } from '../../base/thrown.js'
import { OperatorError } from '../../agent/failure.js'
import { expectThat, type Case, type Make } from '../../rows/contract/case.js'
import {
  batchesForever,
  checkBatches,
  engineContract,
} from '../../rows/contract/engine-contract.js'
import { StorageError, ALL_KEYS, type Engine } from '../../rows/storage.js'
import type { CommandContext } from '../command-context.js'
import { CommandFailure, FAILED, wrongUse } from '../failure.js'
import { ownCall } from '../local/process.js'

export interface ContractOptions {
  readonly keyBytes: number
  readonly json?: boolean
  /** Internal: the directory in which this process writes until its parent kills it. */
  readonly untilKilled?: string
}

interface Verdict {
  readonly rule: string
  /** How the engine violated the rule, or null if it passed. */
  readonly problem: string | null
}

/**
 * The number of acknowledged batches before each kill. The kill aims for the middle of the next
 * batch. On a busy machine it may fall between two batches and then proves nothing.
 */
const KILLS = [3, 5, 8, 13]

const WRITTEN = 'written: batch '

const UNTRIED =
  'Not tested: whether rows survive a power loss. Many engines sync only when configured to.\n'

/**
 * Runs the rules and prints the result of each.
 * @throws {CommandFailure} if a rule fails or the engine cannot be tested
 */
export async function tryEngine(
  name: string,
  { json = false, keyBytes }: ContractOptions,
  context: CommandContext,
): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'murmur-contract-')).catch((error: unknown) => {
    throw wrongUse(
      `Cannot create a temporary directory (${errorText(error)}). Set TMPDIR to a writable directory.`,
    )
  })
  const stop = new AbortController()
  const forget = context.onStop(() => stop.abort())
  try {
    const engine = await engineFrom(name)
    await checkEmpty(engine, directory)
    const verdicts: Verdict[] = []
    const make = madeIn(engine, directory)
    for (const { name: rule, run } of [
      ...engineContract(make, 1, keyBytes),
      killed(engine, directory),
    ]) {
      const verdict = await run().then(
        () => ({ rule, problem: null }),
        (error: unknown) => ({ rule, problem: errorText(error) }),
      )
      // Stop only between rules, because each rule empties the engine when it finishes.
      if (stop.signal.aborted) throw new CommandFailure('Interrupted before all checks had run.')
      verdicts.push(verdict)
      if (!json) context.out.write(`${sentence(verdict)}\n`)
    }
    context.out.write(json ? `${JSON.stringify(verdicts)}\n` : UNTRIED)
    const failed = verdicts.filter(({ problem }) => problem !== null).length
    if (failed > 0)
      throw new CommandFailure(`${failed} of ${verdicts.length} checks failed.`, FAILED)
  } catch (error) {
    if (error instanceof OperatorError)
      throw wrongUse(msg`${error.unrendered.message} ${error.unrendered.next}`)
    throw error instanceof StorageError ? wrongUse(`${error.message} ${error.next}`) : error
  } finally {
    forget()
    await rm(directory, { recursive: true, force: true })
  }
}

/**
 * Kills a child process while it writes. An out-of-process engine keeps running, so for such an
 * engine this tests only a broken connection.
 */
function killed(engine: NamedEngine, directory: string): Case {
  return {
    name: 'keeps writes atomic, and loses no acknowledged write, when its process is killed',
    run: async () => {
      const place = join(directory, 'killed')
      for (const batches of KILLS) {
        const emptied = await openedAt(engine, place)
        await emptied.drop(ALL_KEYS)
        await emptied.close()
        const acknowledged = await killAfter(batches, engine.name, place)
        const found = await openedAt(engine, place)
        try {
          expectThat(acknowledged >= batches, `${batches} writes to succeed in a child process`)
          await checkBatches(found, acknowledged)
        } finally {
          await found.drop(ALL_KEYS).catch(() => undefined)
          await found.close()
        }
      }
    },
  }
}

/** @returns the number of the last batch that the child process acknowledged */
async function killAfter(batches: number, engine: string, place: string): Promise<number> {
  const { program, args } = ownCall()
  const child = spawn(program, [...args, 'contract', engine, '--until-killed', place], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const exited = once(child, 'exit')
  let last = 0
  let firstAt = 0
  for await (const line of createInterface({ input: child.stdout })) {
    // An engine may print lines of its own.
    if (line !== `${WRITTEN}${last + 1}`) continue
    last++
    const now = performance.now()
    if (last === 1) firstAt = now
    const one = (now - firstAt) / (batches - 1)
    if (last === batches) setTimeout(() => child.kill('SIGKILL'), one / 2)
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
  const engine = await openedAt(await engineFrom(name), directory)
  const stop = new AbortController()
  const forget = context.onStop(() => stop.abort())
  for await (const number of batchesForever(engine)) {
    if (stop.signal.aborted) break
    context.out.write(`\n${WRITTEN}${number}\n`)
  }
  forget()
}

function sentence({ rule, problem }: Verdict): string {
  return problem === null ? `PASS  It ${rule}.` : `FAIL  It ${rule}: ${problem}.`
}

/** @throws {CommandFailure} if the engine holds rows, which the tests would delete */
async function checkEmpty(engine: NamedEngine, directory: string): Promise<void> {
  const opened = await openedAt(engine, join(directory, 'first'))
  try {
    for await (const batch of opened.scan(ALL_KEYS))
      if (batch.length > 0)
        throw wrongUse(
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
function madeIn(engine: NamedEngine, directory: string): Make<Engine> {
  let made = 0
  return async () => {
    const place = join(directory, String(++made))
    let subject = await openedAt(engine, place)
    await subject.drop(ALL_KEYS)
    return {
      subject,
      reopen: async () => {
        await subject.close()
        return (subject = await openedAt(engine, place))
      },
      end: async () => {
        await subject.drop(ALL_KEYS).catch(() => undefined)
        await subject.close()
      },
    }
  }
}

/** Opens the engine as an agent would, with a timeout on each operation. */
async function openedAt(engine: NamedEngine, directory: string): Promise<Engine> {
  await mkdir(directory, { recursive: true })
  const care = { name: engine.name, room: new DiskReserve(directory, 0) }
  return new WatchedEngine(await openedEngine(engine, directory), care)
}
