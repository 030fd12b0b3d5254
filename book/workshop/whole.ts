/** Checks that each exercise chapter highlights its module in the diagram of the node. */
import { chapters, hasExercise, type Rule } from './book.ts'

const SHOWN =
  /<figure class="whole" style="--now: ([\d.]+)">\n\{\{#include node\.svg\}\}\n<figcaption>/

export const wholeRule: Rule = {
  name: 'every chapter that the reader writes marks its part in the picture of the node',
  check: (book) =>
    chapters(book).flatMap(([page, text]) => {
      const number = parseFloat(page)
      if (!hasExercise(page)) return []
      const marked = SHOWN.exec(text)?.[1]
      if (marked === undefined) return [`${page}: no picture of the node`]
      if (marked !== String(number)) return [`${page}: the part of chapter ${marked} is marked`]
      const isDrawn = book.parts.get('node.svg')?.includes(`"--n: ${number}"`) === true
      return isDrawn ? [] : [`${page}: node.svg has no part of this chapter`]
    }),
}
