/**
 * Converts figures to standalone, plain SVG files. On the web they use theme colours and CSS
 * variables, which EPUB readers do not support.
 */
import { readFileSync } from 'node:fs'
import { runInNewContext } from 'node:vm'
import { parseBody, replaceWithHtml, toXhtml, type Element } from './markup.ts'

/** mdBook lowercases these SVG attributes, but XML is case-sensitive. */
const CAMEL_CASE_ATTRIBUTES = [
  ...['viewBox', 'refX', 'refY', 'markerWidth', 'markerHeight', 'markerUnits'],
  ...['preserveAspectRatio', 'textLength', 'lengthAdjust', 'pathLength'],
]
/** How long an interactive figure runs before its still image is taken. */
const STILL_AFTER_MS = 2800
const THEME = readFileSync(new URL('../../book/theme/murmuration.css', import.meta.url), 'utf8')

/**
 * @param figure an `svg` element of a page
 * @returns an SVG file with the same picture on white
 */
export function toStandaloneSvg(figure: Element): string {
  const now = /--now: ([\d.]+)/.exec(figure.closest('figure')?.getAttribute('style') ?? '')?.[1]
  // In the overview diagram of a node, fill the current chapter's part and fade those of later
  // chapters.
  for (const part of figure.querySelectorAll('.part')) {
    const since = Number(now ?? Infinity) - parseFloat(part.getAttribute('style')?.slice(4) ?? '')
    part.setAttribute('style', since < 0 ? 'opacity:.55' : '')
    if (since !== 0) continue
    part.querySelector('rect')?.setAttribute('style', 'fill:var(--series-1)')
    for (const text of part.querySelectorAll('text')) text.setAttribute('style', 'fill:var(--bg)')
  }
  for (const style of figure.querySelectorAll('style')) {
    style.textContent = style.textContent.replace(/^.*--new.*\n/gm, '')
    inlineStyles(figure, style.textContent)
  }
  for (const circle of figure.querySelectorAll('circle[pathlength]')) toArc(circle)
  figure.setAttribute('xmlns', 'http://www.w3.org/2000/svg')
  const [width, height] = readViewBoxSize(figure)
  figure.setAttribute('width', String(width))
  figure.setAttribute('height', String(height))
  figure.setAttribute('style', 'background:#fff')
  return toXhtml([figure])
    .replace(
      /(?<= )[a-z]+(?==")/g,
      (name) => CAMEL_CASE_ATTRIBUTES.find((n) => n.toLowerCase() === name) ?? name,
    )
    .replace(/var\((--[\w-]+)[^)]*\)/g, (_, name: string) => resolveColour(name))
}

/**
 * Copies stroke and fill rules into attributes, because MuPDF, which several e-readers use, ignores
 * style sheets.
 *
 * @param sheet CSS; later rules win, regardless of specificity
 */
function inlineStyles(figure: Element, sheet: string) {
  for (const [, selector = '', rule = ''] of sheet.matchAll(/([^{}]+)\{([^}]*)\}/g)) {
    const elements = figure.querySelectorAll(selector.replace(/\.(figure|whole) /g, '').trim())
    for (const [, name = '', value = ''] of rule.matchAll(
      /((?:fill|stroke|text-anchor)[\w-]*):\s*([^;]+)/g,
    ))
      for (const each of elements)
        if (each.getAttribute('style')?.startsWith(`${name}:`) !== true)
          each.setAttribute(name, value)
  }
}

/**
 * Replaces a single-dash circle with an arc, because SVG 1.1 supports `pathLength` only on paths.
 */
function toArc(circle: Element) {
  const names = ['cx', 'cy', 'r', 'pathlength', 'stroke-dasharray', 'stroke-dashoffset']
  const [x = 0, y = 0, r = 0, whole = 1, dash = 0, offset = 0] = names.map((name) =>
    parseFloat(circle.getAttribute(name) ?? '0'),
  )
  for (const name of names) circle.removeAttribute(name)
  // Draw two halves, because an SVG arc cannot end at its starting point.
  const [from, middle, to] = [0, dash / 2, dash].map((along) => {
    const angle = (2 * Math.PI * (along - offset)) / whole
    return `${(x + r * Math.cos(angle)).toFixed(2)} ${(y + r * Math.sin(angle)).toFixed(2)}`
  })
  circle.setAttribute('d', `M${from} A${r} ${r} 0 0 1 ${middle} A${r} ${r} 0 0 1 ${to}`)
  replaceWithHtml(circle, toXhtml([circle]).replace(/(?<=<\/?)circle/g, 'path'))
}

export function readViewBoxSize(figure: Element) {
  const box = figure.getAttribute('viewBox') ?? figure.getAttribute('viewbox') ?? ''
  return box.split(' ').slice(2).map(Number)
}

/** @param name a CSS variable; its first definition in the theme is the light one */
function resolveColour(name: string) {
  const given = { '--fg': '#222', '--bg': '#fff' }[name]
  const found = given ?? new RegExp(`${name}: (#\\w+)`).exec(THEME)?.[1]
  if (found === undefined)
    throw new Error(`A figure uses ${name}, which is no colour of the theme.`)
  return found
}

/**
 * Runs an interactive figure in virtual time, after clicking its "Start" button.
 *
 * @param name the value of `data-figure`
 * @param script the figure's bundle
 * @returns HTML of the resulting picture, with the figure's status text as caption
 */
export function renderStill(name: string, script: string): string {
  const { document, Event } = parseBody(`<div class="play" data-figure="${name}"></div>`)
  const timers = new Set<{ at: number; every: number; act: () => void }>()
  let now = 0
  const timer = (repeats: boolean) => (act: () => void, ms: number) => {
    const entry = { at: now + ms, every: repeats ? ms : Infinity, act }
    timers.add(entry)
    return entry
  }
  // linkedom has no `Option`, and the value of its `select` cannot be set.
  const polyfills = `
    function Option() { return document.createElement('option') }
    const create = document.createElement.bind(document)
    document.createElement = (name) => create(name === 'select' ? 'input' : name)`
  runInNewContext(`${polyfills};\n${script}`, {
    ...{ document, TextEncoder, TextDecoder, matchMedia: () => ({ matches: false }) },
    ...{ setTimeout: timer(false), setInterval: timer(true) },
    clearInterval: timers.delete.bind(timers),
  })
  const buttons = document.body.querySelectorAll('button')
  buttons.find((each) => each.textContent.startsWith('Start'))?.dispatchEvent(new Event('click'))
  for (; now <= STILL_AFTER_MS; now += 10) {
    for (const due of [...timers].filter(({ at }) => at <= now)) {
      due.at += due.every
      due.act()
    }
  }
  const picture = document.body.querySelector('svg')
  if (picture === null) throw new Error(`The figure ${name} draws nothing.`)
  const rules = THEME.match(/^\.play svg\.figure [^}]*\}/gm) ?? []
  const style = rules.join('').replace(/\.play svg\.figure /g, '')
  picture.insertAdjacentHTML('afterbegin', `<style>${style}</style>`)
  const status = toXhtml(document.body.querySelector('.said')?.childNodes ?? [])
  const caption = `${status}<br>A still: in the book's web pages this figure runs.`
  return `<figure>${toXhtml([picture])}<figcaption>${caption}</figcaption></figure>`
}
