/** Checks that the bundles of the interactive figures are up to date. */
import { buildFigureScripts } from '../../scripts/interactive.ts'
import type { Rule } from './book.ts'

export const playedRule: Rule = {
  name: 'figures to play with are bundled from what they are now',
  check: async (book) => {
    const made = await buildFigureScripts()
    const kept = [...book.parts.keys()].filter((path) => path.startsWith('interactive/'))
    return [
      ...[...made]
        .filter(([path, text]) => book.parts.get(path) !== text)
        .map(([path]) => `${path} is not what its source makes: npm run regenerate -- book`),
      ...kept.filter((path) => !made.has(path)).map((path) => `${path}: no source makes it`),
    ]
  },
}
