/**
 * `npm run book` builds the book into dist/book with mdBook, and makes an EPUB and a PDF of it.
 * `npm run book:serve` serves it on port 3000 and rebuilds on changes.
 */
import './node-version.mjs'
import { spawnSync } from 'node:child_process'
import { resolve } from 'node:path'
import { unindexFigures } from './book-search.mjs'
import { install } from './install.mjs'
import { bundleFigures } from './interactive.mjs'
import { MDBOOK_MISSING_MESSAGE, ensureMdbook } from './mdbook.mjs'
import { root } from './run.mjs'
import { bundleExerciseWorker } from './toys.mjs'

/**
 * Builds the book. Warnings count as a failure, although mdBook exits with 0 for them.
 *
 * @returns {Promise<'built' | 'faulty' | 'no mdbook'>}
 */
export async function buildBook() {
  const program = ensureMdbook(process.env)
  if (program === null) return 'no mdbook'
  await bundleFigures()
  await bundleExerciseWorker()
  const { status, stdout, stderr } = spawnSync(program, ['build', root], {
    encoding: 'utf8',
  })
  const output = `${stdout}${stderr}`
  process.stderr.write(output)
  if (status !== 0 || hasWarnings(output)) return 'faulty'
  unindexFigures(resolve(root, 'dist/book'))
  return 'built'
}

/**
 * @param {string} log mdBook's output
 * @returns {boolean}
 */
export function hasWarnings(log) {
  return /^\s*(\S+ +)?(\[?(WARN|ERROR)\]?)\b/m.test(log)
}

async function serve() {
  const program = ensureMdbook(process.env)
  if (program === null) return 1
  await bundleFigures()
  await bundleExerciseWorker()
  const args = ['serve', root, '--port', '3000', ...process.argv.slice(3)]
  // mdBook empties its output folder, and dist/book may hold the EPUB and the PDF.
  const env = { MDBOOK_BUILD__BUILD_DIR: resolve(root, 'dist/book-preview'), ...process.env }
  return spawnSync(program, args, { stdio: 'inherit', env }).status ?? 1
}

if (
  process.argv[1] !== undefined &&
  resolve(process.argv[1]) === resolve(root, 'scripts/book.mjs')
) {
  install()
  if (process.argv[2] === 'serve') process.exitCode = await serve()
  else {
    const result = await buildBook()
    if (result === 'built') {
      console.log('The book is in dist/book: open dist/book/index.html.')
      // Imported late, because it needs packages that `install` may only just have added.
      const { printBook } = await import('./print.mjs')
      await printBook(resolve(root, 'dist/book'), console.log)
    }
    process.exitCode = result === 'built' ? 0 : 1
  }
  if (process.exitCode !== 0 && ensureMdbook(process.env) === null)
    console.error(MDBOOK_MISSING_MESSAGE)
}
