/**
 * Collects the source code of a custom protocol, to tell whether its saved runs are still valid. It
 * searches the text instead of parsing it. A false match only makes a sweep repeat its runs.
 */
import { existsSync, readFileSync, realpathSync } from 'node:fs'
import { pathToFileURL } from 'node:url'

export type ProtocolSources =
  /** The module and all that it imports. */
  | { readonly kind: 'complete'; readonly texts: readonly string[] }
  /** `input` is the code through which the protocol may depend on something else. */
  | { readonly kind: 'incomplete'; readonly input: string }

/** Comments that begin a line. Those with JSDoc often import types. */
const COMMENT = /^[ \t]*(?:\/\/.*|\/\*[^]*?\*\/)/gm
/** TypeScript's statements that load nothing. `import { type A }` and `import type from` load their module. */
const TYPE_IMPORT =
  /^[ \t]*(?:import|export)\s+type\s*(?:\{[^{}'"]*\}|\*(?:\s*as\s+[\w$]+)?|\s[\w$]+)\s*\bfrom\s*(['"]).+?\1/gm
const STATIC_IMPORT = /\b(?:from|import)\s*(?:\/\*[^]*?\*\/\s*)*(['"])(.+?)\1/g
const OTHER_INPUT = /\b(?:import|require|fetch)\s*\(|\b(?:process|globalThis)\s*(?:\[|\??\.\w+)/

export function readProtocolSources(url: string): ProtocolSources {
  const texts: string[] = []
  // Node.js resolves an import from the real path of the importing file.
  const locate = (file: URL): string => pathToFileURL(realpathSync(file)).href
  const modules = new Set([locate(new URL(url))])
  for (const module of modules) {
    const text = readFileSync(new URL(module), 'utf8')
    texts.push(text)
    const code = text.replace(COMMENT, '').replace(TYPE_IMPORT, '')
    const [input] = OTHER_INPUT.exec(code) ?? []
    if (input !== undefined) return { kind: 'incomplete', input }
    for (const [, , specifier = ''] of code.matchAll(STATIC_IMPORT)) {
      const file = /^\.\.?\//.test(specifier) ? new URL(specifier, module) : undefined
      if (file === undefined || !existsSync(file)) return { kind: 'incomplete', input: specifier }
      modules.add(locate(file))
    }
  }
  return { kind: 'complete', texts }
}
