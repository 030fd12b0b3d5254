/** Makes an EPUB and a PDF of the book from the pages that mdBook has built. */
import { writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { readPages } from './print/chapters.ts'
import { createEpub } from './print/epub.ts'
import { launchChromium, createPdf } from './print/pdf.ts'

export const NO_BROWSER_MESSAGE =
  'There is no PDF, for no browser could be started: install Chromium (`apt install chromium`), Chrome or Edge, and run `npm run book` again.'

/**
 * Writes murmuration.epub next to the pages, and murmuration.pdf if a browser is available.
 *
 * @param folder the built book
 */
export async function printBook(
  folder: string,
  log: (sentence: string) => void,
  launchBrowser: typeof launchChromium = launchChromium,
) {
  const write = (kind: string, bytes: Uint8Array) => {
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
