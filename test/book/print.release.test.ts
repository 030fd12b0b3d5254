/**
 * Tests EPUB generation with a three-page book. print-validation.release.test.ts covers the whole book and the PDF.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import AdmZip from 'adm-zip'
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, mkdtempSync } from 'node:fs'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { findMdbook } from '../../scripts/mdbook.ts'
import { NO_BROWSER_MESSAGE, printBook } from '../../scripts/print.ts'
import { assertDefined } from '../../src/base/assert.ts'

const interactiveFigureHtml = (name: string): string =>
  `<div class="play" data-figure="${name}"><p>This figure needs JavaScript.</p></div>
<script defer src="interactive/${name}-figure.js"></script>\n\n`

const PAGES = {
  'SUMMARY.md':
    '# Summary\n\n# Part I\n\n- [One (ch. 1)](one.md)\n- [Two (ch. 1.1)](more/two.md)\n- [Three (ch. 2) ★](three.md)\n',
  'one.md': `# One

<details>
<summary>Is 1 &lt; <code>2</code>?</summary>

Yes, says [the next](more/two.md#why).

</details>

<details>
<summary>The rule</summary>

Count from one.

</details>

\`\`\`ts
/* a comment
   of two lines */
\`\`\`

## The end
`,
  'more/two.md': '# Two\n\n## Why\n\n[Back](../one.md), and [out](https://example.org/?a&b).<br>\n',
  'three.md': `# Three\n\n${interactiveFigureHtml('phi')}${interactiveFigureHtml('infection')}<figure style="--now: 18">
${readFileSync('book/src/node.svg', 'utf8')}</figure>\n`,
}

const mdbook = findMdbook(process.env)
const describeIfAvailable = mdbook === null ? describe.skip : describe
describeIfAvailable(`the book in print${mdbook === null ? ': mdBook is missing' : ''}`, () => {
  const messages: string[] = []
  let folder = ''
  let read: (file: string) => string

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'murmur-print-'))
    mkdirSync(join(folder, 'src/more'), { recursive: true })
    cpSync('book/src/interactive', join(folder, 'src/interactive'), { recursive: true })
    writeFileSync(join(folder, 'book.toml'), '[output.html]\nno-section-label = true\n')
    for (const [name, text] of Object.entries(PAGES)) writeFileSync(join(folder, 'src', name), text)
    expect(spawnSync(assertDefined(mdbook, 'mdbook'), ['build', folder]).status).toBe(0)
    await printBook(
      join(folder, 'book'),
      (sentence) => messages.push(sentence),
      () => Promise.resolve(null),
    )
    const zip = new AdmZip(join(folder, 'book/murmuration.epub'))
    read = (file) => zip.readAsText(file)
  })

  afterAll(() => rmSync(folder, { recursive: true }))

  test('without a browser, writes the EPUB and explains why there is no PDF', () => {
    const start = readFileSync(join(folder, 'book/murmuration.epub')).toString('latin1', 30, 58)
    expect(start).toBe('mimetypeapplication/epub+zip')
    expect(existsSync(join(folder, 'book/murmuration.pdf'))).toBe(false)
    expect(messages).toEqual([expect.stringMatching(/murmuration\.epub$/), NO_BROWSER_MESSAGE])
  })

  test('moves each answer to the end of its chapter, with links in both directions', () => {
    const [before, after] = read('c1.xhtml').split('The end')
    expect(before).toMatch(/id="c1-question-1">Is 1 &#60; <code>2<.*href="c1.xhtml#c1-answer-1"/)
    expect(before).not.toMatch(/Yes|details/)
    expect(after).toMatch(/id="c1-answer-1">.*Is 1.*href="c1.xhtml#c1-question-1".*Yes, says/s)
  })

  test('prints a rule in its place, and not among the answers', () => {
    const [before, after] = read('c1.xhtml').split('The end')
    expect(before).toMatch(/<div class="rule">.*The rule.*Count from one/s)
    expect(after).not.toContain('The rule')
  })

  test('rewrites links to chapters and headings', () => {
    expect(read('c1.xhtml')).toContain('href="c2.xhtml#c2-why"')
    expect(read('c2.xhtml')).toContain('<h2 id="c2-why">')
    expect(read('c2.xhtml')).toMatch(/href="c1.xhtml#c1">Back.*example.org\/\?a&#38;b.*<br\/>/)
  })

  test('lists the chapters under their part, with their numbers and the stars of the main path', () => {
    const outline = read('contents.xhtml').replace(/<\/?(?!ol|\/ol)[^>]*>|\n/g, '')
    expect(outline).toContain('<ol>Part I<ol>One (ch. 1)Two (ch. 1.1)Three (ch. 2) ★</ol></ol>')
  })

  test('highlights every line of a multi-line comment', () => {
    expect(read('c1.xhtml').match(/class="line"[^>]*><span class="hljs-comment">/g)).toHaveLength(2)
  })

  test('replaces an interactive figure with a static image', () => {
    expect(read('c3.xhtml')).not.toMatch(/script|JavaScript/)
    expect(read('c3.xhtml')).toMatch(/1 false alarm.*>push: \d+ rounds/s)
    expect(read('figure-1.svg')).toContain('<polyline')
    expect(read('figure-2.svg')).toMatch(/>[1-5]?\d of 60 know<.*class="knows"/s)
  })

  test("inlines theme colours in figures and highlights the current chapter's part", () => {
    for (const n of [1, 2, 3]) expect(read(`figure-${n}.svg`)).not.toMatch(/var\(|viewbox/)
    expect(read('figure-1.svg')).toMatch(/<polyline[^>]* stroke="#0072b2"/)
    const marked = [...read('figure-3.svg').matchAll(/style="fill:#fff"[^>]*>([^<]*)/g)]
    expect(marked.map(([, words]) => words)).toEqual(['SWIM', '18'])
  })
})
