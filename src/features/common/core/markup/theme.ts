/**
 * The colours and styles shared by the dashboard and all reports. Green, amber and red indicate
 * status (`ok`, `warn`, `bad`). The accent colour is for buttons, selections and emphasis.
 */

/**
 * Each entry is [light theme, dark theme]. `ink` is for text, `soft` for secondary text, and `ok`
 * for a healthy state.
 */
const COLOURS = {
  page: ['#f4f6f8', '#0e1116'],
  card: ['#fff', '#161b22'],
  ink: ['#141920', '#e8ecf1'],
  soft: ['#596475', '#9aa5b5'],
  line: ['#e3e7ec', '#272e38'],
  field: ['#f4f6f8', '#0e1116'],
  edge: ['#8a94a3', '#667181'],
  accent: ['#3454d1', '#93a9ff'],
  'accent-fill': ['#edf0fd', '#1d2440'],
  ok: ['#0f7a55', '#55c896'],
  'ok-fill': ['#e5f5ee', '#11281f'],
  warn: ['#8f5300', '#f0b55f'],
  'warn-fill': ['#fdf1dc', '#2d2210'],
  bad: ['#b9261b', '#ff958b'],
  'bad-fill': ['#fdebe9', '#331816'],
  shadow: ['0 1px 2px rgb(20 25 32 / 6%)', 'none'],
} as const

/** Returns CSS that defines the colours as custom properties on the selector, for both themes. */
export function themeVariablesCss(selector: string): string {
  return `${formatThemeRule(selector, 0)}@media (prefers-color-scheme:dark){${formatThemeRule(selector, 1)}}`
}

/** Returns CSS for the light theme only, for images meant for print. */
export function lightThemeCss(selector: string): string {
  return formatThemeRule(selector, 0)
}

function formatThemeRule(selector: string, themeIndex: 0 | 1): string {
  const declarations = Object.entries(COLOURS).map(
    ([name, variants]) => `--${name}:${variants[themeIndex]}`,
  )
  return `${selector}{${declarations.join(';')}}`
}

/** The stylesheet of HTML reports, which consist of a headline followed by cards. */
export const PAGE_STYLE = `${themeVariablesCss(':root')}
  :root { color-scheme: light dark; background: var(--page); color: var(--ink);
    font: 14px/1.5 Inter, system-ui, sans-serif }
  * { box-sizing: border-box }
  body { margin: 0 auto; max-width: 960px; padding: 16px 24px 48px; display: grid; gap: 16px;
    grid-template-columns: minmax(0, 1fr) }
  h1, h2, p, ul, dl, dd, figure { margin: 0 }
  h1 { font-size: 28px; font-weight: 650; line-height: 1.2; letter-spacing: -.02em;
    text-wrap: balance }
  h2 { font-size: 14px; font-weight: 600; padding-bottom: 8px }
  code { font: .92em ui-monospace, 'JetBrains Mono', Menlo, monospace; overflow-wrap: anywhere }
  ul { padding-left: 20px }
  dl + p, div + figcaption { padding-top: 12px }
  .soft, figcaption, small { color: var(--soft) }
  .card { background: var(--card); border: 1px solid var(--line); border-radius: 12px;
    box-shadow: var(--shadow); padding: 16px 20px }
  .headline { display: grid; gap: 8px; padding: 20px 24px; font-size: 16px;
    border-left: 6px solid var(--tone, var(--accent)); background: var(--tone-fill, var(--card)) }
  .headline h1 { color: var(--tone, var(--ink)) }
  .ok { --tone: var(--ok); --tone-fill: var(--ok-fill) }
  .warn { --tone: var(--warn); --tone-fill: var(--warn-fill) }
  .bad { --tone: var(--bad); --tone-fill: var(--bad-fill) }
  .facts { display: grid; gap: 12px 24px;
    grid-template-columns: repeat(auto-fit, minmax(130px, 1fr)) }
  dt { color: var(--soft); font-size: 13px }
  dd { font-weight: 600; overflow-wrap: anywhere; font-variant-numeric: tabular-nums }
  details { overflow-x: auto; padding: 4px 0 } summary { cursor: pointer }
  .wide { overflow-x: auto }
  table { border-collapse: collapse; width: 100%; font-variant-numeric: tabular-nums }
  th, td { padding: 6px 16px 6px 0; text-align: left; border-bottom: 1px solid var(--line) }
  tr:last-child > * { border-bottom: 0 }
  th { font-weight: 400 }
  th small { display: block; min-width: 176px }
  th[scope=col] { color: var(--soft); font-size: 13px }
  td { white-space: nowrap }
  .number { text-align: right }
  th:last-child, td:last-child { padding-right: 0 }
  @media (max-width: 600px) { body { padding: 8px 12px 32px } h1 { font-size: 20px } }
`
