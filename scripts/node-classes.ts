/**
 * Derives the classes that a recording's snapshot may contain: every exported class of the modules
 * that `Node` imports, directly or not. Each build does this first, so no class can be forgotten.
 */
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join, relative, sep } from 'node:path'
import { writeAtomically } from './files.ts'
import { root } from './run.ts'

const FOLDER = join(root, 'src/features/recording/core')
const LIST = join(FOLDER, 'node-classes.ts')
const HEADER = `/**
 * The classes that may occur in a node's state, under their names in a snapshot. Do not edit: each
 * build derives this file with \`scripts/node-classes.ts\`.
 */
`
const LOCAL_IMPORT = /^(?:import|export)\s[^'"]*?\sfrom '(\.[^']+)\.ts'/gm
const EXPORTED_CLASS = /^export (?:abstract )?class (\w+)/gm

/** Rewrites the list if it is out of date. */
export function updateNodeClasses() {
  // The recording feature may have been deleted.
  if (!existsSync(FOLDER)) return
  const text = HEADER + listExports().join('')
  if (!existsSync(LIST) || readFileSync(LIST, 'utf8') !== text) writeAtomically(LIST, text)
}

/** @returns one line for each class, sorted */
function listExports(): string[] {
  const lines = []
  // The loop also visits the paths that it adds.
  const paths = new Set([join(FOLDER, 'node-snapshot.ts')])
  for (const path of paths) {
    if (path === LIST) continue
    const source = readFileSync(path, 'utf8')
    for (const [, module] of source.matchAll(LOCAL_IMPORT))
      paths.add(join(dirname(path), `${module}.ts`))
    const specifier = relative(FOLDER, path).replaceAll(sep, '/')
    for (const [, name] of source.matchAll(EXPORTED_CLASS))
      lines.push(`export { ${name} } from '${specifier}'\n`)
  }
  return lines.sort()
}
