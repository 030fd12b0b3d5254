/** The layout of self-contained HTML report files. */
import { escapeXml } from './svg.ts'
import { PAGE_STYLE } from './theme.ts'

/**
 * @param style CSS to add to the common page style
 * @param body the page content, as HTML
 */
export function renderHtmlPage(title: string, style: string, body: string): string {
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${escapeXml(title)}</title>
<style>${PAGE_STYLE}${style}</style>
</head>
<body>
${body}
</body>
</html>
`
}

/** Renders a card with a heading. The title is escaped; the body is not. */
export function renderCard(title: string, bodyHtml: string): string {
  return `<section class="card"><h2>${escapeXml(title)}</h2>${bodyHtml}</section>`
}
