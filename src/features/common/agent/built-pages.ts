/** Reads the web pages, each of which the build makes a single HTML file. */
import { readFile } from 'node:fs/promises'
import { getModuleUrl } from '../../../agent/system/module-url.ts'

/**
 * The location of the pages relative to an application's bundle, the CLI bundle, the compiled
 * library and the source tree.
 */
const PAGE_DIRECTORIES = ['.', '..', '../../..', '../../../../dist']

/** @returns undefined if this build lacks the page */
export async function readBuiltPage(
  name: 'dashboard' | 'runbook' | 'doctor-report',
): Promise<Buffer | undefined> {
  for (const directory of PAGE_DIRECTORIES) {
    const path = new URL(`${directory}/${name}.html`, getModuleUrl(import.meta.filename))
    const page = await readFile(path).catch(() => undefined)
    if (page !== undefined) return page
  }
  return undefined
}
