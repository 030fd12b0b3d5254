/**
 * Builds the pages: the dashboard, the runbook that its findings link to, and the doctor's report.
 * Each is one self-contained file with a strict Content Security Policy.
 */
import { build, type Metafile, type PluginBuild } from 'esbuild'
import Markdown from 'markdown-it'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { basename, join, posix } from 'node:path'
import { NODE_COLOURS } from '../src/cli/layout/node-colours.ts'
import { REPORT_ELEMENT_ID, REPORT_PLACEHOLDER } from '../src/features/common/cli/cluster-report.ts'
import { themeVariablesCss } from '../src/features/common/core/markup/theme.ts'
import { root } from './run.ts'

const DASHBOARD_FOLDER = join(root, 'src/features/dashboard/page')
const SOURCES = {
  dashboard: 'main.tsx',
  style: 'style.css',
  incidents: 'incidents/incidents.css',
  report: 'report/main.tsx',
  'report-style': 'report/report.css',
}
const RUNBOOK_PAGES = ['runbook.md', 'recovery.md']

export async function buildPages(): Promise<{
  dashboard: string
  runbook: string
  report: string
  metafile: Metafile
}> {
  const { outputFiles, metafile } = await build({
    entryPoints: Object.entries(SOURCES).map(([out, file]) => ({
      in: join(DASHBOARD_FOLDER, file),
      out,
    })),
    absWorkingDir: root,
    outdir: 'dist',
    bundle: true,
    format: 'esm',
    target: 'es2022',
    minify: true,
    jsx: 'automatic',
    jsxImportSource: 'preact',
    metafile: true,
    write: false,
    logLevel: 'warning',
    plugins: [{ name: 'omit route documentation', setup: omitRouteDocumentation }],
  })
  const readOutput = (name: string) =>
    (outputFiles.find(({ path }) => basename(path) === name)?.text ?? '').trim()
  const style = buildThemeCss() + readOutput('style.css') + readOutput('incidents.css')
  // A string inside the script must not close the script tag.
  const readScript = (name: string) => readOutput(name).replaceAll('</script', '<\\/script')
  const noscript =
    '<noscript>The dashboard needs JavaScript. Use <code>murmur status</code> instead.</noscript>'
  return {
    dashboard: renderPage('Murmuration', style, noscript, readScript('dashboard.js'), "'self'"),
    report: renderPage(
      'Report',
      style + readOutput('report-style.css'),
      '<noscript>Open this file in a browser that runs JavaScript. It needs no network.</noscript>\n' +
        `<script type="application/json" id="${REPORT_ELEMENT_ID}">${REPORT_PLACEHOLDER}</script>\n`,
      readScript('report.js'),
    ),
    runbook: renderPage(
      'Runbook',
      style,
      `<main class="manual card"><a href="./">Back to the dashboard</a>${renderRunbook()}</main>`,
    ),
    metafile,
  }
}

/** A route's `summary` or `description`, if it consists of plain string literals. */
const ROUTE_DOCUMENTATION =
  /^ {4}(?:summary|description):(?:\s+(?:'[^'\n]*'|"[^"\n]*")(?: \+)?)+,$/gm

/** The dashboard needs the routes' schemas, and shows none of their documentation. */
function omitRouteDocumentation(bundler: PluginBuild) {
  bundler.onLoad({ filter: /client[\\/]api[\\/]routes\.ts$/ }, ({ path }) => ({
    contents: readFileSync(path, 'utf8').replace(ROUTE_DOCUMENTATION, ''),
    loader: 'ts',
  }))
}

/**
 * Builds the CSS of the colour theme, which the simulation reports share, and of the nodes'
 * colours, which the terminal shares.
 */
function buildThemeCss() {
  const nodeRules = NODE_COLOURS.map((colour, i) => `.colour-${i}{--owner:${colour}}`)
  return themeVariablesCss(':root') + nodeRules.join('')
}

/** @param server what the script may connect to */
function renderPage(
  title: string,
  style: string,
  body: string,
  script?: string,
  server = "'none'",
) {
  const policy = [
    "default-src 'none'",
    `style-src '${cspHash(style)}'`,
    ...(script === undefined ? [] : [`script-src '${cspHash(script)}'`, `connect-src ${server}`]),
    'img-src data:',
    "base-uri 'none'",
    "form-action 'none'",
  ].join('; ')
  const end = script === undefined ? '' : `<script type="module">${script}</script>`
  return readFileSync(join(DASHBOARD_FOLDER, 'page.html'), 'utf8')
    .replace('POLICY', policy)
    .replace('TITLE', title)
    .replace(/\s*STYLE\s*/, () => style)
    .replace('BODY', () => body + end)
}

/**
 * Renders the runbook and the recovery procedures as one page, with the same anchors as in rendered
 * Markdown. The agent serves no other page of the manual, so a link to one becomes a placeholder
 * without a target, followed by the path of the file.
 */
export function renderRunbook() {
  const texts = RUNBOOK_PAGES.map((name) => readFileSync(join(root, 'docs', name), 'utf8'))
  return new Markdown()
    .render(texts.join('\n').replace(/^<!--.*-->$/gm, ''))
    .replace(
      /<(h[1-4])>(.*?)<\/h/g,
      (_, tag: string, words: string) => `<${tag} id="${slugify(words)}">${words}</h`,
    )
    .replace(
      /<a href="([^#"]+)(#[^"]*)?">(.*?)<\/a>/gs,
      (_, file: string, anchor: string | undefined, words: string) =>
        RUNBOOK_PAGES.includes(file)
          ? `<a href="${anchor ?? '#'}">${words}</a>`
          : `<a class="unserved">${words}</a> (<code>${posix.join('docs', file)}${anchor ?? ''}</code>)`,
    )
}

function slugify(heading: string) {
  return heading
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-')
}

/** @param text the exact content of a script or style element */
function cspHash(text: string) {
  return `sha256-${createHash('sha256').update(text).digest('base64')}`
}
