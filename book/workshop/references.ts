/** Regenerates the reference pages of the manual and the book. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { appendicesNow } from './appendices.ts'
import { root } from './book.ts'
import { GENERATED_PAGES } from './generated-pages.ts'

for (const [path, render] of GENERATED_PAGES) writeFileSync(join(root, path), render())
for (const [path, text] of appendicesNow()) writeFileSync(join(root, 'book/src', path), text)
