/** Parses HTML and serializes XHTML: EPUB needs XML, and linkedom writes only HTML. */
import { parseHTML } from 'linkedom'

/** What is used of a DOM, whose types the scripts do not load. */
export interface Element {
  nodeType: number
  localName: string
  textContent: string
  innerHTML: string
  className: string
  attributes: Iterable<{ name: string; value: string }>
  childNodes: Element[]
  getAttribute(name: string): string | null
  setAttribute(name: string, value: string): void
  removeAttribute(name: string): void
  querySelector(selector: string): Element | null
  querySelectorAll(selector: string): Element[]
  closest(selector: string): Element | null
  insertAdjacentHTML(where: string, html: string): void
  replaceWith(...nodes: Element[]): void
  remove(): void
  dispatchEvent(event: unknown): void
}

const ELEMENT = 1
const TEXT = 3
const VOID_ELEMENTS = new Set(['br', 'hr', 'img', 'wbr'])

/** @param html the content of a body element */
export function parseBody(html: string) {
  const window: unknown = parseHTML(`<html><body>${html}</body></html>`)
  return window as { document: { body: Element }; Event: new (type: string) => unknown }
}

export function escapeXml(text: string) {
  return text.replace(/[&<>"]/g, (sign) => `&#${sign.charCodeAt(0)};`)
}

/** @returns without comments */
export function toXhtml(nodes: readonly Element[]): string {
  const written = nodes.map((node) => {
    if (node.nodeType !== ELEMENT) return node.nodeType === TEXT ? escapeXml(node.textContent) : ''
    const name = node.localName
    const extra = [...node.attributes].map((each) => ` ${each.name}="${escapeXml(each.value)}"`)
    const start = `<${name}${extra.join('')}`
    return VOID_ELEMENTS.has(name) ? `${start}/>` : `${start}>${toXhtml(node.childNodes)}</${name}>`
  })
  return written.join('')
}

export function replaceWithHtml(element: Element, html: string) {
  element.replaceWith(...parseBody(html).document.body.childNodes)
}
