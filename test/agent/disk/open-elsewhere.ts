/** Opens a data directory from a worker thread or a child process. */
import { openDataDirectory } from '../../../src/agent/disk/data-directory.ts'
import { OperatorError } from '../../../src/agent/failure.ts'

/** Returns 'opened' or the error code. The directory stays open. */
export function tryOpen(directory: string): Promise<string> {
  return openDataDirectory(directory, 'blue').then(
    (opened) => {
      // Garbage collection would close the database.
      Object.assign(globalThis, { opened })
      return 'opened'
    },
    (error: unknown) => (error instanceof OperatorError ? error.code : String(error)),
  )
}
