/**
 * Escapes untrusted text at render time only. Field values are sent back to the agent, so they must
 * stay exactly as received.
 */
import { options, type VNode } from 'preact'
import { shown } from '../base/shown.js'

/** Attributes that are displayed or read out by screen readers. */
const SEEN = ['title', 'aria-label']

/** Makes every element escape invisible characters, such as bidirectional control marks. */
export function drawSafely(): void {
  options.vnode = (vnode: VNode) => {
    // Only DOM elements need it, since components pass their children on to elements.
    if (typeof vnode.type === 'string') makeSafe(vnode.props)
  }
}

function makeSafe(props: object): void {
  const children: unknown = Reflect.get(props, 'children')
  if (children !== undefined) Reflect.set(props, 'children', safe(children))
  for (const name of SEEN) {
    const text: unknown = Reflect.get(props, name)
    if (typeof text === 'string') Reflect.set(props, name, shown(text))
  }
}

function safe(child: unknown): unknown {
  if (typeof child === 'string') return shown(child)
  return Array.isArray(child) ? child.map(safe) : child
}
