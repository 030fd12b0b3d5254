/** Runs every lesson, experiment and exercise that the book shows, and compares it with the text. */
import { expect, test } from '@jest/globals'
import { readBook } from '../../book/workshop/book.ts'
import { lessonRules } from '../../book/workshop/rules.ts'

const book = readBook()

test.each(lessonRules)('in the book, $name', async ({ check }) => {
  expect(await check(book)).toEqual([])
})
