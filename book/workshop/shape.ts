/**
 * Checks that each chapter of Part I has the same sections, a prediction, a figure, an experiment
 * and review questions. `structure.ts` checks the later parts.
 */
import { chapters, type Breach, type Rule } from './book.ts'
import { experimentsOf } from './recordings.ts'

const SECTIONS = [
  'The question',
  'Run it',
  'Try it',
  'In production',
  'Review questions',
  'Next',
] as const

const MIN_QUESTIONS = 3

/** The pages of chapters 1 to 10. */
export const PART_ONE = /^(0[1-9](\.\d)?|10)-/

export const shapeRule: Rule = {
  name: 'every chapter of Part I has the shape of a chapter',
  check: (book) =>
    chapters(book)
      .filter(([page]) => PART_ONE.test(page))
      .flatMap(([page, text]) => [
        ...listMissingSections(page, text, SECTIONS),
        ...(experimentsOf(page, text).length > 0 ? [] : [`${page}: nothing to try`]),
        ...(text.includes('{{#include figures/') ? [] : [`${page}: no figure`]),
        ...(text.includes('**Predict.**') ? [] : [`${page}: no prediction to make`]),
        ...(/^\*\*Change it\.\*\*[\s\S]*^```diff$/m.test(text)
          ? []
          : [`${page}: nothing to change`]),
        ...checkQuestions(page, text),
      ]),
}

/** Reports each of the sections that is absent or out of order. */
export function listMissingSections(
  page: string,
  text: string,
  sections: readonly string[],
): Breach[] {
  const found = [...text.matchAll(/^## (.+)$/gm)].map(([, heading]) => heading)
  let from = 0
  return sections.flatMap((section) => {
    const position = found.indexOf(section, from)
    if (position < 0) return [`${page}: no section "${section}" in its place`]
    from = position + 1
    return []
  })
}

function checkQuestions(page: string, text: string): Breach[] {
  const section = text.slice(text.indexOf('\n## Review questions'))
  const answers =
    section.match(/^<details>\n<summary>.+<\/summary>\n\n[\s\S]*?^<\/details>$/gm) ?? []
  return answers.length >= MIN_QUESTIONS
    ? []
    : [`${page}: ${answers.length} questions with folded answers, ${MIN_QUESTIONS} are wanted`]
}
