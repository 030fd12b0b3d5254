/**
 * Packages the book as EPUB 3 (https://www.w3.org/TR/epub-33/): a zip of chapters, figures and a
 * manifest.
 */
import AdmZip from 'adm-zip'
import { renderContents, PRINT_CSS, renderTitlePage, type Book } from './chapters.ts'
import { escapeXml } from './markup.ts'

/** Constant across editions, so that e-readers recognize a new edition as the same book. */
const IDENTIFIER = 'urn:uuid:98ee8215-80ce-4ca2-bf72-e7bfadd5f735'
const XML_DECLARATION = '<?xml version="1.0" encoding="UTF-8"?>\n'
const MEDIA_TYPES: Record<string, string> = {
  xhtml: 'application/xhtml+xml',
  svg: 'image/svg+xml',
  css: 'text/css',
}

export function createEpub(book: Book, now: Date): Buffer {
  // Some e-readers drop marked-up text in a contents entry, which would lose the chapter number.
  const entries = renderContents(book.chapters).replace(/<\/?span[^>]*>/g, '')
  const list = `<nav epub:type="toc" class="contents"><h1>Contents</h1>${entries}</nav>`
  const pages = new Map([
    ['title.xhtml', renderXhtmlPage(book.title, renderTitlePage(book))],
    ['contents.xhtml', renderXhtmlPage('Contents', list)],
  ])
  for (const { name, title, body } of book.chapters)
    pages.set(`${name}.xhtml`, renderXhtmlPage(title, body))
  const files = new Map([...pages, ...book.figures, ['print.css', PRINT_CSS]])
  const items = [...files.keys()].map((file) => {
    const type = MEDIA_TYPES[file.replace(/.*\./, '')]
    const role = file === 'contents.xhtml' ? ' properties="nav"' : ''
    return `<item id="${file}" href="${file}" media-type="${type}"${role}/>`
  })
  files.set(
    'book.opf',
    `${XML_DECLARATION}<package xmlns="http://www.idpf.org/2007/opf" version="3.0" unique-identifier="id">
<metadata xmlns:dc="http://purl.org/dc/elements/1.1/">
<dc:identifier id="id">${IDENTIFIER}</dc:identifier>
<dc:title>${escapeXml(book.title)}</dc:title>
<dc:creator>${escapeXml(book.author)}</dc:creator>
<dc:description>${escapeXml(book.description)}</dc:description>
<dc:language>en</dc:language>
<meta property="dcterms:modified">${now.toISOString().slice(0, 19)}Z</meta>
</metadata>
<manifest>${items.join('\n')}</manifest>
<spine>${[...pages.keys()].map((file) => `<itemref idref="${file}"/>`).join('\n')}</spine>
</package>`,
  )
  files.set(
    'META-INF/container.xml',
    `${XML_DECLARATION}<container xmlns="urn:oasis:names:tc:opendocument:xmlns:container" version="1.0">
<rootfiles><rootfile full-path="book.opf" media-type="application/oebps-package+xml"/></rootfiles>
</container>`,
  )
  const zip = new AdmZip(undefined, { noSort: true })
  // The EPUB format requires this file to come first and be uncompressed.
  zip.addFile('mimetype', Buffer.from('application/epub+zip')).header.method = 0
  for (const [file, text] of files) zip.addFile(file, Buffer.from(text))
  return zip.toBuffer()
}

function renderXhtmlPage(title: string, body: string) {
  return `${XML_DECLARATION}<!DOCTYPE html>
<html xmlns="http://www.w3.org/1999/xhtml" xmlns:epub="http://www.idpf.org/2007/ops" lang="en" xml:lang="en">
<head><title>${escapeXml(title)}</title><link rel="stylesheet" href="print.css"/></head>
<body>${body}</body></html>`
}
