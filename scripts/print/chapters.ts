/**
 * Converts mdBook's pages into static chapters for print, without folding, scripts or scrolling.
 * Each becomes `NAME.xhtml`. Its IDs are prefixed with its name, so that all chapters can also be
 * joined into one document.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { runInNewContext } from 'node:vm'
import { readViewBoxSize, toStandaloneSvg, renderStill } from './figures.ts'
import { escapeXml, parseBody, replaceWithHtml, toXhtml, type Element } from './markup.ts'

/** of the contents. A part has no path; the depth is 0 for it and for what stands in no part. */
interface Entry {
  name: string
  path: string | null
  number: string
  title: string
  depth: number
  isOnMainPath: boolean
}

type Chapter = Entry & { body: string }

export interface Book {
  title: string
  author: string
  description: string
  chapters: Chapter[]
  figures: Map<string, string>
}

interface Shared {
  entries: readonly Entry[]
  figures: Map<string, string>
  read: (path: string) => string
  highlight: (language: string, code: string) => string
}

/** Chosen so that the labels of figures are slightly smaller than the body text. */
const SVG_UNITS_PER_EM = 16
/** Listings and tables up to this size are not split across pages. */
const KEEP_TOGETHER_LIMITS = { lines: 24, rows: 10 }

/** @param folder of the built book */
export function readPages(folder: string): Book {
  const read = (path: string) => readFileSync(join(folder, path), 'utf8')
  const entries = parseContents(read('toc.html'))
  const highlighter = readdirSync(folder).find((name) => /^highlight.*\.js$/.test(name))
  const highlight = runInNewContext(`${read(highlighter ?? 'highlight.js')};
    (language, code) => hljs.highlight(hljs.getLanguage(language) ? language : 'plaintext', code, true).value`) as Shared['highlight']
  const shared: Shared = { entries, figures: new Map(), read, highlight }
  const chapters = entries.map((entry) => ({ ...entry, body: renderChapter(entry, shared) }))
  const settings = readFileSync(new URL('../../book.toml', import.meta.url), 'utf8')
  const [title = '', author = '', description = ''] = ['title', 'authors', 'description'].map(
    (key) => new RegExp(`^${key} = \\[?"(.*?)"`, 'm').exec(settings)?.[1],
  )
  return { title, author, description, chapters, figures: shared.figures }
}

/** @param html of mdBook's toc.html */
function parseContents(html: string): Entry[] {
  const { body } = parseBody(/<ol.*<\/ol>/s.exec(html)?.[0] ?? '').document
  return body.querySelectorAll('.part-title, a[href]').map((each, i) => {
    const text = each.textContent.trim()
    const [, title = text, number = '', star] = /^(.*) \(ch\. ([\d.]+)\)( ★)?$/.exec(text) ?? []
    const depth = number === '' ? 0 : 1
    const isOnMainPath = star !== undefined
    return { name: `c${i}`, path: each.getAttribute('href'), number, title, depth, isOnMainPath }
  })
}

/** @returns XHTML */
function renderChapter({ name, path, number, title }: Entry, shared: Shared): string {
  const heading = `<h1>${number && `<span class="number">${number}</span> `}${escapeXml(title)}</h1>`
  if (path === null) return `<section class="part" id="${name}">${heading}</section>`
  const { body } = parseBody(/<main>(.*)<\/main>/s.exec(shared.read(path))?.[1] ?? '').document
  for (const link of body.querySelectorAll('a.header')) link.replaceWith(...link.childNodes)
  const first = body.querySelector('h1')
  if (first !== null) first.innerHTML = heading.slice('<h1>'.length, -'</h1>'.length)
  for (const target of body.querySelectorAll('.play')) {
    const figure = target.getAttribute('data-figure') ?? ''
    replaceWithHtml(target, renderStill(figure, shared.read(`interactive/${figure}-figure.js`)))
  }
  for (const script of body.querySelectorAll('script')) script.remove()
  for (const figure of body.querySelectorAll('svg')) {
    const file = `figure-${shared.figures.size + 1}.svg`
    const size = `width:${((readViewBoxSize(figure)[0] ?? 0) / SVG_UNITS_PER_EM).toFixed(1)}em`
    const text = escapeXml(figure.getAttribute('aria-label') ?? '')
    shared.figures.set(file, toStandaloneSvg(figure))
    replaceWithHtml(figure, `<img src="${file}" alt="${text}" style="${size}">`)
  }
  for (const group of body.querySelectorAll('.listings')) labelLanguages(group)
  for (const code of body.querySelectorAll('pre > code')) formatListing(code, shared.highlight)
  for (const each of body.querySelectorAll('table')) formatTable(each)
  for (const code of body.querySelectorAll('td code, th code')) addBreakPoints(code)
  unfoldRules(body)
  moveAnswersToEnd(body)
  for (const each of body.querySelectorAll('[id]'))
    each.setAttribute('id', `${name}-${each.getAttribute('id')}`)
  for (const link of body.querySelectorAll('a[href]')) rewriteLink(link, path, shared.entries)
  return `<section class="chapter" id="${name}">${toXhtml(body.childNodes)}</section>`
}

/** Names the language above each version of a listing, because print shows both. */
function labelLanguages(group: Element) {
  for (const [language, name] of Object.entries({ ts: 'TypeScript', rust: 'Rust' }))
    group
      .querySelector(`.language-${language}`)
      ?.closest('pre')
      ?.insertAdjacentHTML('beforebegin', `<p class="language">${name}</p>`)
}

/** Highlights code and makes each line a block, so that long lines wrap with a hanging indent. */
function formatListing(code: Element, highlight: Shared['highlight']) {
  const language = /language-(\w+)/.exec(code.className)?.[1] ?? ''
  const plain = code.textContent.trimEnd()
  const indents = plain.split('\n').map((line) => line.search(/\S|$/))
  /** highlight spans that continue on the next line, as in a multi-line comment */
  const open: string[] = []
  const coloured = highlight(language === 'console' ? 'plaintext' : language, plain)
  const lines = coloured.split('\n').map((line, i) => {
    const before = open.join('')
    for (const [tag] of line.matchAll(/<\/?span[^>]*>/g)) {
      if (tag === '</span>') open.pop()
      else open.push(tag)
    }
    const hang = (0.6 * ((indents[i] ?? 0) + 4)).toFixed(1)
    const style = `padding-left:${hang}em;text-indent:-${hang}em`
    return `<span class="line" style="${style}">${before}${line}${'</span>'.repeat(open.length)}\n</span>`
  })
  code.innerHTML = lines.join('')
  if (lines.length <= KEEP_TOGETHER_LIMITS.lines)
    code.closest('pre')?.setAttribute('class', 'short')
}

/** Turns a table into a definition list if it has many columns and long text in the last one. */
function formatTable(element: Element) {
  const [names = [], ...rows] = element
    .querySelectorAll('tr')
    .map((row) => row.querySelectorAll('th, td').map((cell) => toXhtml(cell.childNodes)))
  if (rows.length <= KEEP_TOGETHER_LIMITS.rows) element.setAttribute('class', 'short')
  if (names.length < 5 || rows.every((cells) => (cells.at(-1) ?? '').length < 160)) return
  const entries = rows.map(([first, ...cells]) => {
    const last = cells.pop()
    const facts = cells.map(
      (cell, i) => `<i>${names[i + 1]}:</i> ${cell.replaceAll('<br/>', ', ')}`,
    )
    return `<dt>${first}</dt><dd><small>${facts.join('; ')}</small><br>${last}</dd>`
  })
  replaceWithHtml(element, `<dl>${entries.join('')}</dl>`)
}

/** Lets long names in a table cell wrap, so that the column fits the page. */
function addBreakPoints(code: Element) {
  const text = code.textContent.split(' ').map((word) => {
    const pieces = word.length > 16 ? word.split(/(?<=[_|/,.])|(?<=[a-z])(?=[A-Z])/) : [word]
    return pieces.map((piece) => escapeXml(piece)).join('<wbr>')
  })
  code.innerHTML = text.join(' ')
}

/** Prints each box "The rule" in its place, because the text after it continues from there. */
function unfoldRules(body: Element) {
  for (const folded of body.querySelectorAll('details')) {
    const summary = folded.querySelector('summary')
    if (summary?.textContent !== 'The rule') continue
    summary.remove()
    const title = '<p class="rule-title">The rule</p>'
    replaceWithHtml(folded, `<div class="rule">${title}${folded.innerHTML}</div>`)
  }
}

/** Moves folded answers to the end of the chapter, with links to and from their questions. */
function moveAnswersToEnd(body: Element) {
  const answers = body.querySelectorAll('details').map((folded, i) => {
    const summary = folded.querySelector('summary')
    const question = toXhtml(summary?.childNodes ?? [])
    summary?.remove()
    const n = i + 1
    const box = folded.closest('.change') === null ? '' : 'Change it. '
    const answer = toXhtml(folded.childNodes)
    const answerLink = `<a class="turn" href="#answer-${n}">answer ${n}</a>`
    const questionLink = `<a class="turn" href="#question-${n}">back</a>`
    replaceWithHtml(folded, `<p class="question" id="question-${n}">${question} ${answerLink}</p>`)
    return `<div class="answer"><p class="asked" id="answer-${n}"><b>${n}. ${box}${question}</b> ${questionLink}</p>${answer}</div>`
  })
  if (answers.length > 0)
    body.insertAdjacentHTML('beforeend', `<h2 class="answers">Answers</h2>${answers.join('')}`)
}

/**
 * Points a link at its chapter's file. A link to anything but a chapter or a URL becomes plain
 * text.
 *
 * @param from the path of the page that contains the link
 */
function rewriteLink(link: Element, from: string, entries: readonly Entry[]) {
  const href = link.getAttribute('href') ?? ''
  if (/^[a-z]+:/.test(href)) return
  const [path = '', target] = href.split('#')
  const to = path === '' ? from : posix.join(posix.dirname(from), path)
  const name = entries.find((each) => each.path === to)?.name
  if (name === undefined) link.replaceWith(...link.childNodes)
  else link.setAttribute('href', `${name}.xhtml#${name}${target ? `-${target}` : ''}`)
}

/** @returns XHTML */
export function renderTitlePage({ title, author, description }: Book): string {
  const [name = '', extra = ''] = title.split(': ').map((each) => escapeXml(each))
  return `<section class="title"><p class="name">${name}</p><p class="more">${extra}</p>
<p class="about">${escapeXml(description)}</p><p>${escapeXml(author)}</p></section>`
}

/** @returns nested XHTML lists, starting at the depth of the first entry */
export function renderContents(entries: readonly Entry[]): string {
  const items = entries.flatMap(({ name, path, number, title, depth, isOnMainPath }, i) => {
    if (depth !== entries[0]?.depth) return []
    const rest = entries.slice(i + 1)
    const end = rest.findIndex((each) => each.depth <= depth)
    const label = `(ch. ${number})${isOnMainPath ? ' ★' : ''}`
    const text = `${escapeXml(title)}${number && ` <span class="number">${label}</span>`}`
    const link = `<a class="${path === null ? 'of-part' : 'of-chapter'}" href="${name}.xhtml#${name}">${text}</a>`
    return [`<li>${link}${renderContents(end < 0 ? rest : rest.slice(0, end))}</li>`]
  })
  return items.length === 0 ? '' : `<ol>${items.join('\n')}</ol>`
}

export const PRINT_CSS = readFileSync(new URL('print.css', import.meta.url), 'utf8')
