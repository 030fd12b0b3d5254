/** Reads source files for tests that inspect the code itself. */
import { existsSync, readFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'

export interface Source {
  /** Relative to the project, with forward slashes. */
  readonly path: string
  readonly text: string
}

/**
 * Reads every TypeScript file under the given folders, in a stable order. Missing folders are
 * skipped.
 */
export function readSources(...folders: readonly string[]): Source[] {
  return folders
    .filter((folder) => existsSync(folder))
    .flatMap((folder) =>
      readdirSync(folder, { recursive: true, encoding: 'utf8' })
        .sort()
        .filter((name) => name.endsWith('.ts'))
        .map((name) => join(folder, name).replaceAll('\\', '/')),
    )
    .map((path) => ({ path, text: readFileSync(path, 'utf8') }))
}
