/** Checks that each chapter of Parts II and III has the sections that readers expect. */
import { chapters, isAfterPartOne, type Breach, type Rule } from './book.ts'
import { listMissingSections } from './shape.ts'

const FIRST_CHAPTER_OF_PART_THREE = 17

export const structureRule: Rule = {
  name: 'every chapter of Parts II and III has goals, review questions and further reading',
  check: (book) =>
    chapters(book)
      .filter(([page]) => isAfterPartOne(page))
      .flatMap(([page, text]) => checkChapter(page, text)),
}

function checkChapter(page: string, text: string): Breach[] {
  const needsTour = parseFloat(page) >= FIRST_CHAPTER_OF_PART_THREE
  const sections = [
    'What you will build',
    ...(needsTour ? ['Code tour'] : []),
    'Review questions',
    'Further reading',
  ]
  const breaches = listMissingSections(page, text, sections)
  const tour = /^## Code tour$[\s\S]*?^## /m.exec(text)?.[0]
  if (tour !== undefined && !tour.includes('{{#include ../../'))
    breaches.push(`${page}: the code tour shows no code of the reference implementation`)
  return breaches
}
