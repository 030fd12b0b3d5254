/**
 * Regenerates the book's outputs, figures, figure scripts and generated appendices. To add an
 * output, create a file in book/src/outputs that contains `$ ` and its command.
 */
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { buildFigureScripts } from '../../scripts/interactive.ts'
import { appendicesNow } from './appendices.ts'
import { readBook, root } from './book.ts'
import { recordedNow } from './recordings.ts'

const folder = join(root, 'book/src')
const made = new Map([
  ...(await recordedNow(readBook())),
  ...appendicesNow(),
  ...(await buildFigureScripts()),
])

for (const [path, text] of made) {
  mkdirSync(dirname(join(folder, path)), { recursive: true })
  writeFileSync(join(folder, path), text)
}
for (const name of readdirSync(join(folder, 'figures'))) {
  if (!made.has(`figures/${name}`)) rmSync(join(folder, 'figures', name))
}
console.log(`${made.size} recorded files are as their commands make them.`)
