/**
 * Builds SVG markup as strings. Attributes keep their order, numbers are rounded to six decimals,
 * and text is escaped.
 */
import { shown } from '../base/shown.js'

export type Attributes = Readonly<Record<string, string | number>>

/** Renders an element. The children must already be markup. */
export function element(
  name: string,
  attributes: Attributes,
  inside: readonly string[] = [],
): string {
  const given = Object.entries(attributes)
    .map(([key, value]) => ` ${key}="${typeof value === 'number' ? fixed(value) : escape(value)}"`)
    .join('')
  return inside.length === 0
    ? `<${name}${given}/>`
    : `<${name}${given}>${inside.join('')}</${name}>`
}

export function text(x: number, y: number, content: string, more: Attributes = {}): string {
  return element('text', { x, y, ...more }, [escape(content)])
}

export function box(x: number, y: number, width: number, height: number, more: Attributes): string {
  return element('rect', { x, y, width, height, rx: 2, ...more })
}

/** Renders a `title` element, which browsers show on hover. */
export function title(content: string): string {
  return element('title', {}, [escape(content)])
}

export function escape(content: string): string {
  return shown(content)
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll('"', '&quot;')
}

/**
 * Rounds to six decimals without trailing zeros, so that the same plan always yields the same
 * bytes.
 */
function fixed(value: number): string {
  return String(Number(value.toFixed(6)))
}

/** Formats a fraction as a percentage, such as `12.3 %`. Values below 1 % get two decimals. */
export function percent(share: number): string {
  const value = share * 100
  return `${value.toFixed(value > 0 && value < 1 ? 2 : 1)} %`
}
