/**
 * `npm run book` builds the book into dist/book with mdBook, and makes an EPUB and a PDF of it.
 * `npm run book:serve` serves it and rebuilds on changes. Arguments such as `--port` go to mdBook.
 */
import { spawnSync } from 'node:child_process'
import { resolve } from 'node:path'
import { unindexFigures } from './book-search.ts'
import { bundleFigures } from './interactive.ts'
import { MDBOOK_MISSING_MESSAGE, ensureMdbook } from './mdbook.ts'
import { printBook } from './print.ts'
import { root } from './run.ts'
import { bundleExerciseWorker } from './toys.ts'

/** Builds the book. Warnings count as a failure, although mdBook exits with 0 for them. */
export async function buildBook(): Promise<'built' | 'faulty' | 'no mdbook'> {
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

/** @param log mdBook's output */
export function hasWarnings(log: string): boolean {
  return /^\s*(\S+ +)?(\[?(WARN|ERROR)\]?)\b/m.test(log)
}

async function serve() {
  const program = ensureMdbook(process.env)
  if (program === null) return 1
  await bundleFigures()
  await bundleExerciseWorker()
  const args = ['serve', root, ...process.argv.slice(3)]
  // mdBook empties its output folder, and dist/book may hold the EPUB and the PDF.
  const env = { MDBOOK_BUILD__BUILD_DIR: resolve(root, 'dist/book-preview'), ...process.env }
  return spawnSync(program, args, { stdio: 'inherit', env }).status ?? 1
}

if (process.argv[1] === import.meta.filename) {
  if (process.argv[2] === 'serve') process.exitCode = await serve()
  else {
    const result = await buildBook()
    if (result === 'built') {
      console.log('The book is in dist/book: open dist/book/index.html.')
      await printBook(resolve(root, 'dist/book'), console.log)
    }
    process.exitCode = result === 'built' ? 0 : 1
  }
  if (process.exitCode !== 0 && ensureMdbook(process.env) === null)
    console.error(MDBOOK_MISSING_MESSAGE)
}
