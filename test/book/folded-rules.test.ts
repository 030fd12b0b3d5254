/** A reader who leaves the boxes "The rule" folded meets no term that only such a box explains. */
import { expect, test } from '@jest/globals'
import { readBook, withoutCode } from '../../book/workshop/book.ts'

const RULE = /<details>\s*<summary>The rule<\/summary>.*?<\/details>/gs
const FOLD = /<details>.*?<\/details>/gs

/** Returns the text that is visible with all folds closed, up to the tour of the solution. */
function getVisibleProse(text: string): string {
  return withoutCode(text.split(/^## Code tour$/m)[0] ?? '')
    .replace(FOLD, '')
    .replace(/^#.*|\]\([^)]*\)|\{\{.*?\}\}|`.*?`/gm, '')
    .replace(/\s+/g, ' ')
}

/** Returns each term that a rule defines in bold, and that the later text uses without doing so. */
function findHiddenTerms(text: string): string[] {
  const visible = getVisibleProse(text)
  return [...text.matchAll(RULE)].flatMap(({ 0: rule, index }) => {
    const later = getVisibleProse(text.slice(index))
    return [...rule.matchAll(/\*\*([a-z][a-z\s-]*?)s?\*\*/g)]
      .map(([, term = '']) => term.replace(/\s+/g, ' '))
      .filter((term) => new RegExp(`\\b${term}s?\\b`, 'i').test(later))
      .filter((term) => !new RegExp(`\\*\\*${term}s?\\.?\\*\\*`, 'i').test(visible))
  })
}

test('the visible text of the book defines each term that it takes from a folded rule', () => {
  const found = [...readBook().pages].flatMap(([page, text]) =>
    findHiddenTerms(text).map((term) => `${page}: ${term}`),
  )
  expect(found).toEqual([])
})

test('a term that only a folded rule defines is detected', () => {
  const rule = '<details>\n<summary>The rule</summary>\n\nSend a **digest**.\n\n</details>\n'
  expect(findHiddenTerms(`${rule}Digests are small.`)).toEqual(['digest'])
  expect(findHiddenTerms(`${rule}A **digest** is a hash.`)).toEqual([])
})
