/** Loads the storage engine selected by `--storage`. */
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { errorMessage } from '../../../base/text/error-details.ts'
import { OperatorError } from '../../../agent/failure.ts'
import { parseEngineSocketPath } from '../../../agent/configuration/settings.ts'
import { SocketEngine } from './socket-engine.ts'
import type { OpenEngine } from '../../../base/storage.ts'
import type { NamedEngine } from './open-storage.ts'

/**
 * Resolves an engine name to a function that opens the engine.
 * @param name a module path, or `unix:PATH`
 * @throws {OperatorError} if the module cannot be loaded
 */
export async function loadEngine(name: string): Promise<NamedEngine> {
  const path = parseEngineSocketPath(name)
  return {
    name,
    open: path === undefined ? await importEngineModule(name) : () => SocketEngine.open(path),
  }
}

async function importEngineModule(path: string): Promise<OpenEngine> {
  const found: unknown = await import(pathToFileURL(resolve(path)).href).catch((error: unknown) => {
    throw createLoadError(
      path,
      errorMessage(error),
      'Check the path, and install the packages that the module imports next to it. See docs/engines.md.',
      error,
    )
  })
  const open = typeof found === 'object' && found && 'default' in found ? found.default : undefined
  if (isEngineFactory(open)) return open
  throw createLoadError(
    path,
    'its default export is not a function',
    'Add `export default async (directory) => { ... }` that returns an engine. See docs/engines.md.',
  )
}

/** Checks only that the value is a function. `openValidatedEngine` validates its result. */
function isEngineFactory(value: unknown): value is OpenEngine {
  return typeof value === 'function'
}

function createLoadError(
  path: string,
  reason: string,
  next: string,
  cause?: unknown,
): OperatorError {
  const what = `Cannot load the storage engine ${path}: ${reason}.`
  return new OperatorError('storage.missing', what, next, cause)
}
