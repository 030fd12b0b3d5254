/** Checks that each exercise chapter has a time estimate, a figure and short steps. */
import { breach, chapters, hasExercise, withoutCode, type Rule } from './book.ts'

const TIME = /^\*About .+ (minutes|hours?)\.\*$/m
const STEP = /^\d+\. (.*(?:\n {3}.*)*)/gm
const SENTENCES = 3

export const paceRule: Rule = {
  name: 'every chapter that the reader writes has a time, a figure from a run and short steps',
  check: (book) =>
    chapters(book).flatMap(([page, text]) => {
      const number = parseFloat(page)
      if (!hasExercise(page)) return []
      const long = [...withoutCode(text).matchAll(STEP)].filter(
        ([, step = '']) => (step.match(/[.?!](?=\s|$)/g)?.length ?? 0) > SENTENCES,
      )
      return [
        ...(TIME.test(text) ? [] : [`${page}: it does not say how long it takes`]),
        ...(text.includes(`{{#include figures/mine-${number}.svg}}`) ? [] : [`${page}: no figure`]),
        ...long.map(({ index }) =>
          breach(page, text, index, `a step of more than ${SENTENCES} sentences`),
        ),
      ]
    }),
}
