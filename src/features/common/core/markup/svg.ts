/**
 * Builds SVG markup as strings. Attributes keep their order, numbers are rounded to six decimals,
 * and text is escaped.
 */
import { formatPercent } from '../../../../base/text/format-percent.ts'
import { escapeText } from '../../../../base/text/escape-text.ts'

export type SvgAttributes = Readonly<Record<string, string | number>>

/** Renders an element. The children must already be markup. */
export function svgElement(
  name: string,
  attributes: SvgAttributes,
  children: readonly string[] = [],
): string {
  const formatted = Object.entries(attributes)
    .map(
      ([key, value]) =>
        ` ${key}="${typeof value === 'number' ? formatNumber(value) : escapeXml(value)}"`,
    )
    .join('')
  return children.length === 0
    ? `<${name}${formatted}/>`
    : `<${name}${formatted}>${children.join('')}</${name}>`
}

export function svgText(
  x: number,
  y: number,
  content: string,
  attributes: SvgAttributes = {},
): string {
  return svgElement('text', { x, y, ...attributes }, [escapeXml(content)])
}

export function svgRect(
  x: number,
  y: number,
  width: number,
  height: number,
  attributes: SvgAttributes,
): string {
  return svgElement('rect', { x, y, width, height, rx: 2, ...attributes })
}

/** Renders a `title` element, which browsers show on hover. */
export function svgTooltip(content: string): string {
  return svgElement('title', {}, [escapeXml(content)])
}

export function escapeXml(content: string): string {
  return escapeText(content)
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll('"', '&quot;')
}

/**
 * Rounds to six decimals without trailing zeros, so that the same plan always yields the same
 * bytes.
 */
function formatNumber(value: number): string {
  return String(Number(value.toFixed(6)))
}

/** Formats a fraction as a percentage, such as `12.3 %`. Values below 1 % get two decimals. */
export function formatDataShare(share: number): string {
  return formatPercent(share, { decimals: share > 0 && share < 0.01 ? 2 : 1 })
}
