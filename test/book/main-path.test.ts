/** A reader who follows the stars meets no term of the glossary that only a skipped chapter explains. */
import { expect, test } from '@jest/globals'
import { readBook, withoutCode } from '../../book/workshop/book.ts'

/** Terms that are also everyday words, so that a search cannot tell which is meant. */
const EVERYDAY_WORDS =
  /^(accuracy|agreement|chosen|completeness|convergence|history|majority|page|safety|watch)$/

type Pages = ReadonlyMap<string, string>

/** Returns the text that a reader must understand: not code, link targets or pointers to other texts. */
function getProse(text: string): string {
  return withoutCode(text.split(/^## (?:Further reading|Next)$/m)[0] ?? '')
    .replace(/\]\([^)]*\)|\{\{.*?\}\}|<!--.*?-->/g, '')
    .replace(/\s+/g, ' ')
}

/** Returns each term of a skipped chapter whose first page on the path does not define it in bold. */
function findUnexplainedTerms(pages: Pages): string[] {
  const path: string[] = pages.get('SUMMARY.md')?.match(/(?<= ★\]\()[^)]+/g) ?? []
  const texts = path.map((page) => ({ page, prose: getProse(pages.get(page) ?? '') }))
  const entries = (pages.get('appendix/glossary.md') ?? '').matchAll(/^\| \*\*(.+?)\*\* \|(.*)/gm)
  return [...entries]
    .filter(([, , meaning = '']) => !path.some((page) => meaning.includes(`(../${page}`)))
    .flatMap(([, terms = '']) => terms.split(', '))
    .filter((term) => !EVERYDAY_WORDS.test(term))
    .flatMap((term) => {
      const first = texts.find(({ prose }) => new RegExp(`\\b${term}s?\\b`, 'i').test(prose))
      const isDefined = new RegExp(`\\*\\*${term}s?\\.?\\*\\*`, 'i').test(first?.prose ?? '')
      return first === undefined || isDefined ? [] : [`${first.page}: ${term}`]
    })
}

const { pages } = readBook()

test('the main path defines each term of a skipped chapter where it first uses it', () => {
  expect(findUnexplainedTerms(pages)).toEqual([])
})

test('a term of a skipped chapter without a definition is detected', () => {
  const changed = new Map(pages).set('25-quorums.md', 'Compare the Merkle\ntrees.')
  expect(findUnexplainedTerms(changed)).toContain('25-quorums.md: Merkle tree')
})
