/**
 * Escapes untrusted text at render time only. Field values are sent back to the agent, so they must
 * stay exactly as received.
 */
import { Fragment, options, type VNode } from 'preact'
import { escapeText } from '../../../base/text/escape-text.ts'

/** Attributes that are displayed or read out by screen readers. */
const VISIBLE_ATTRIBUTES = ['title', 'aria-label']

/** Makes every element escape invisible characters, such as bidirectional control marks. */
export function installSanitizer(): void {
  options.vnode = (vnode: VNode) => {
    // Other components pass their children on to elements or fragments.
    if (typeof vnode.type === 'string' || vnode.type === Fragment) sanitizeProps(vnode.props)
  }
}

function sanitizeProps(props: object): void {
  const children: unknown = Reflect.get(props, 'children')
  if (children !== undefined) Reflect.set(props, 'children', sanitizeChild(children))
  for (const name of VISIBLE_ATTRIBUTES) {
    const text: unknown = Reflect.get(props, name)
    if (typeof text === 'string') Reflect.set(props, name, escapeText(text))
  }
}

function sanitizeChild(child: unknown): unknown {
  if (typeof child === 'string') return escapeText(child)
  return Array.isArray(child) ? child.map(sanitizeChild) : child
}
