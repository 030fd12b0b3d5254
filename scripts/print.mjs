/** Makes an EPUB and a PDF of the book from the pages that mdBook has built. */
import { writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { readPages } from './print/chapters.mjs'
import { createEpub } from './print/epub.mjs'
import { launchChromium, createPdf } from './print/pdf.mjs'

export const NO_BROWSER_MESSAGE =
  'There is no PDF, for no browser could be started: install Chromium (`apt install chromium`), Chrome or Edge, and run `npm run book` again.'

/**
 * Writes murmuration.epub next to the pages, and murmuration.pdf if a browser is available.
 *
 * @param {string} folder the built book
 * @param {(sentence: string) => void} log
 * @param {typeof launchChromium} launchBrowser
 */
export async function printBook(folder, log, launchBrowser = launchChromium) {
  /** @param {string} kind @param {Uint8Array} bytes */
  const write = (kind, bytes) => {
    const file = join(folder, `murmuration.${kind}`)
    writeFileSync(file, bytes)
    log(`As ${kind === 'pdf' ? 'PDF' : kind}: ${relative('.', file)}`)
  }
  const book = readPages(folder)
  write('epub', createEpub(book, new Date()))
  const browser = await launchBrowser()
  if (browser === null) {
    log(NO_BROWSER_MESSAGE)
    return
  }
  try {
    write('pdf', await createPdf(book, folder, browser))
  } finally {
    await browser.close()
  }
}
