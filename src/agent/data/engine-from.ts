/** Finds the engine that `--storage` names. */
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { errorText } from '../../base/thrown.js'
import { OperatorError } from '../failure.js'
import { socketIn } from '../configuration/settings.js'
import { SocketEngine } from './socket-engine.js'
import type { NamedEngine, OpenEngine } from './open-storage.js'

/** @param name a module, or `unix:PATH` @throws {OperatorError} where the module cannot be loaded */
export async function engineFrom(name: string): Promise<NamedEngine> {
  const path = socketIn(name)
  return { name, open: path === undefined ? await moduleAt(name) : () => SocketEngine.open(path) }
}

async function moduleAt(path: string): Promise<OpenEngine> {
  const found: unknown = await import(pathToFileURL(resolve(path)).href).catch((error: unknown) => {
    throw missing(
      path,
      errorText(error),
      'Check the path, and install the packages that the module imports next to it. See docs/engines.md.',
      error,
    )
  })
  const open = typeof found === 'object' && found && 'default' in found ? found.default : undefined
  if (isOpener(open)) return open
  throw missing(
    path,
    'its default export is not a function',
    'Add `export default async (directory) => { ... }` that returns an engine. See docs/engines.md.',
  )
}

/** Only whether it is a function can be told here; `openedEngine` checks what the function returns. */
function isOpener(value: unknown): value is OpenEngine {
  return typeof value === 'function'
}

function missing(path: string, why: string, next: string, cause?: unknown): OperatorError {
  const what = `Cannot load the storage engine ${path}: ${why}.`
  return new OperatorError('storage.missing', what, next, cause)
}
