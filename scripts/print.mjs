/** Makes an EPUB and a PDF of the book from the pages that mdBook has built. */
import { writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { readPages } from './print/chapters.mjs'
import { epub } from './print/epub.mjs'
import { launch, pdf } from './print/pdf.mjs'

export const NO_BROWSER =
  'There is no PDF, for no browser could be started: install Chromium (`apt install chromium`), Chrome or Edge, and run `npm run book` again.'

/**
 * Writes murmuration.epub next to the pages, and murmuration.pdf if a browser is available.
 *
 * @param {string} folder the built book
 * @param {(sentence: string) => void} say
 * @param {typeof launch} start
 */
export async function print(folder, say, start = launch) {
  /** @param {string} kind @param {Uint8Array} bytes */
  const write = (kind, bytes) => {
    const file = join(folder, `murmuration.${kind}`)
    writeFileSync(file, bytes)
    say(`As ${kind === 'pdf' ? 'PDF' : kind}: ${relative('.', file)}`)
  }
  const book = readPages(folder)
  write('epub', epub(book, new Date()))
  const browser = await start()
  if (browser === null) {
    say(NO_BROWSER)
    return
  }
  try {
    write('pdf', await pdf(book, folder, browser))
  } finally {
    await browser.close()
  }
}
