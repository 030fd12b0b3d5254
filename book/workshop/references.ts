/** Regenerates the reference pages of the manual and the book. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { appendicesNow } from './appendices.js'
import { root } from './book.js'
import { GENERATED_PAGES } from './generated-pages.js'

for (const [path, render] of GENERATED_PAGES) writeFileSync(join(root, path), render())
for (const [path, text] of appendicesNow()) writeFileSync(join(root, 'book/src', path), text)
