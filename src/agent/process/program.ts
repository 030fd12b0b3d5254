/** Runs a user's module inside `murmur agent` (the setting `program`). */
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { msg, setting } from '../../base/message.js'
import { errorText } from '../../base/thrown.js'
import { AdvisedError } from '../advised-error.js'
import { OperatorError } from '../failure.js'
import type { Agent } from '../running.js'

/** The default export of the application module. */
export type AgentProgram = (agent: Agent) => unknown

/** @throws {OperatorError} program.missing */
export async function loadProgram(path: string): Promise<AgentProgram> {
  const module = await load(pathToFileURL(resolve(path)).href).catch((error: unknown) => {
    const message = `Cannot load the application module ${path}: ${errorText(error)}.`
    throw new OperatorError(
      'program.missing',
      message,
      msg`Fix the module, or correct the path
      in ${setting('program')}.`,
      error,
    )
  })
  if (isProgram(module.default)) return module.default
  throw new OperatorError(
    'program.missing',
    `The default export of the application module ${path} is not a function.`,
    'Add `export default async (agent) => { ... }` to it.',
  )
}

/**
 * Runs the application once the agent is ready, until the application returns or the agent stops.
 * If the application throws, the agent is stopped.
 *
 * @param sayLate called if the application fails after the agent has stopped
 * @throws {OperatorError} program.failed
 */
export async function runProgram(
  program: AgentProgram,
  agent: Agent,
  sayLate: (text: string) => void,
): Promise<void> {
  const isReady = await agent.ready.then(
    () => true,
    () => false,
  )
  // `agent.ended` reports why the agent did not become ready.
  if (!isReady) return
  const seen = { stopping: false }
  agent.on('agent.stopping', () => (seen.stopping = true))
  try {
    const work = Promise.resolve(program(agent))
    await Promise.race([work, agent.ended.catch(() => undefined)])
    work.catch((error: unknown) => {
      if (!isOfAgent(error))
        sayLate(`The application failed after the agent had stopped: ${errorText(error)}.`)
    })
  } catch (error) {
    if (seen.stopping && isOfAgent(error)) return
    await agent.stop('drain')
    const message = `The application running in the agent failed: ${errorText(error)}.`
    throw new OperatorError(
      'program.failed',
      message,
      'Fix the application, then restart the agent.',
      error,
    )
  }
}

/**
 * Pending agent calls reject with these errors when the agent stops. `agent.ended` reports the
 * cause.
 */
function isOfAgent(error: unknown): boolean {
  return error instanceof OperatorError || error instanceof AdvisedError
}

async function load(url: string): Promise<{ readonly default?: unknown }> {
  const module: unknown = await import(url)
  return typeof module === 'object' && module !== null ? module : {}
}

function isProgram(value: unknown): value is AgentProgram {
  return typeof value === 'function'
}
