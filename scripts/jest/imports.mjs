/** Follows the imports of test files. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { manifest } from '../node-version.mjs'
import { root } from '../run.mjs'

/** The formatter keeps imports in this form. One of types loads nothing. */
const IMPORT = /(?:^(?:import|export) (?!type )(?:[^']* from )?|\bimport\()'([^']+)'/gm

/** @type {Map<string, string[]>} */
const importsByFile = new Map()

/**
 * @param {readonly string[]} files paths relative to the project
 * @param {(path: string) => boolean} isFollowed
 * @returns {Set<string>} the files, and the files and packages that they import, directly or not
 */
export function listImported(files, isFollowed = () => true) {
  const reached = new Set(files)
  for (const file of reached)
    for (const path of importsByFile.getOrInsertComputed(file, readImports))
      if (isFollowed(path)) reached.add(path)
  return reached
}

/** @param {string} file */
function readImports(file) {
  if (!/\.\w+$/.test(file) || !existsSync(join(root, file))) return []
  return [...readFileSync(join(root, file), 'utf8').matchAll(IMPORT)].map(([, name = '']) =>
    name.startsWith('.') ? join(file, '..', name) : (findEntrySource(name) ?? name),
  )
}

/**
 * Examples import this package by its name, which Node would resolve to dist/.
 *
 * @param {string} specifier
 * @returns {string | undefined} the source of the entry point that it names
 */
export function findEntrySource(specifier) {
  const entry = specifier.replace(/^murmuration-cluster/, '.')
  if (entry === specifier) return undefined
  return manifest.exports[entry]?.default.replace(/^\.\/dist(.*)js$/, 'src$1ts')
}
