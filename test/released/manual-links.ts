/** Finds the pages and sections of the manual that a checkout names outside its documentation. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { toAnchor } from '../harness/headings.ts'

/** The files with messages, help, alert rules, units and the chart. */
const SHIPPED_FILES = [
  '{src,simulations}/**/*.{ts,tsx}',
  'go/**/*.go',
  '{deploy,examples}/**/*.{yaml,yml,json,service,sh,ts,mjs,txt,tpl}',
]
/** A path from the repository's root, or the target of a link in a generated page. */
const LINK = /(?:\bdocs\/|\]\()([a-z-]+\.md(?:#[\w-]+)?)/g
/** As in `see "Grow the volumes" in docs/kubernetes.md`. One word needs no quotes. */
const NAMED_SECTION = /(?:"([A-Z][^"\n]+)"|see ([A-Z]\w+)) in docs\/([a-z-]+\.md)/g

/** Returns each link once, as `page.md` or `page.md#anchor`, in alphabetical order. */
export function listManualLinks(checkout: string): string[] {
  const links = globSync(SHIPPED_FILES, { cwd: checkout }).flatMap((path) => {
    // A link can span two string literals.
    const text = readFileSync(join(checkout, path), 'utf8').replaceAll(/['"] \+\s+['"]/g, '')
    return [
      ...text.matchAll(LINK).map(([, link = '']) => link),
      ...text
        .matchAll(NAMED_SECTION)
        .map(([, quoted, word = '', page = '']) => `${page}#${toAnchor(quoted ?? word)}`),
    ]
  })
  return [...new Set(links)].sort()
}
