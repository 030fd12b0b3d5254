/** Runs a user's module inside `murmur agent` (the setting `program`). */
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { msg, setting } from '../base/text/message.ts'
import { errorMessage } from '../base/text/error-details.ts'
import { AdvisedError } from '../agent/advised-error.ts'
import { OperatorError } from '../agent/failure.ts'
import type { Agent } from './agent.ts'

/** The default export of the application module. */
export type Application = (agent: Agent) => unknown

/** @throws {OperatorError} program.missing */
export async function loadApplication(path: string): Promise<Application> {
  const module = await importObject(pathToFileURL(resolve(path)).href).catch((error: unknown) => {
    const message = `Cannot load the application module ${path}: ${errorMessage(error)}.`
    throw new OperatorError(
      'program.missing',
      message,
      msg`Fix the module, or correct the path
      in ${setting('program')}.`,
      error,
    )
  })
  if (isApplication(module.default)) return module.default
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
 * @param reportLateFailure called if the application fails after the agent has stopped
 * @throws {OperatorError} program.failed
 */
export async function runApplication(
  application: Application,
  agent: Agent,
  reportLateFailure: (text: string) => void,
): Promise<void> {
  const isReady = await agent.ready.then(
    () => true,
    () => false,
  )
  // `agent.ended` reports why the agent did not become ready.
  if (!isReady) return
  const state = { stopping: false }
  agent.on('agent.stopping', () => (state.stopping = true))
  try {
    const running = Promise.resolve(application(agent))
    await Promise.race([running, agent.ended.catch(() => undefined)])
    running.catch((error: unknown) => {
      if (!isAgentError(error))
        reportLateFailure(
          `The application failed after the agent had stopped: ${errorMessage(error)}.`,
        )
    })
  } catch (error) {
    if (state.stopping && isAgentError(error)) return
    await agent.stop('drain')
    const message = `The application running in the agent failed: ${errorMessage(error)}.`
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
function isAgentError(error: unknown): boolean {
  return error instanceof OperatorError || error instanceof AdvisedError
}

async function importObject(url: string): Promise<{ readonly default?: unknown }> {
  const module: unknown = await import(url)
  return typeof module === 'object' && module !== null ? module : {}
}

function isApplication(value: unknown): value is Application {
  return typeof value === 'function'
}
