/** Follows the imports of test files. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { manifest } from '../node-version.mjs'
import { root } from '../run.ts'

/** The formatter keeps imports in this form. One of types loads nothing. */
const IMPORT = /(?:^(?:import|export) (?!type )(?:[^']* from )?|\bimport\()'([^']+)'/gm

const importsByFile = new Map<string, string[]>()

/**
 * @param files paths relative to the project
 * @returns the files, and the files and packages that they import, directly or not
 */
export function listImported(
  files: readonly string[],
  isFollowed: (path: string) => boolean = () => true,
): Set<string> {
  const reached = new Set(files)
  for (const file of reached)
    for (const path of importsByFile.getOrInsertComputed(file, readImports))
      if (isFollowed(path)) reached.add(path)
  return reached
}

function readImports(file: string) {
  if (!/\.\w+$/.test(file) || !existsSync(join(root, file))) return []
  return [...readFileSync(join(root, file), 'utf8').matchAll(IMPORT)].map(([, name = '']) =>
    name.startsWith('.') ? join(file, '..', name) : (findEntrySource(name) ?? name),
  )
}

/**
 * Examples import this package by its name, which Node would resolve to dist/.
 *
 * @returns the source of the entry point that it names
 */
export function findEntrySource(specifier: string): string | undefined {
  const entry = specifier.replace(/^murmuration-cluster/, '.')
  if (entry === specifier) return undefined
  return manifest.exports[entry]?.default.replace(/^\.\/dist(.*)js$/, 'src$1ts')
}
