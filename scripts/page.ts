/**
 * Builds the pages that an agent serves: the dashboard, and the runbook that its findings link to.
 * Each is one self-contained file with a strict Content Security Policy.
 */
import { build, type Metafile } from 'esbuild'
import Markdown from 'markdown-it'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { NODE_COLOURS } from '../src/cli/layout/node-colours.ts'
import { themeVariablesCss } from '../src/features/common/core/markup/theme.ts'
import { root } from './run.ts'

const DASHBOARD_FOLDER = join(root, 'src/features/dashboard/page')
const RUNBOOK_PAGES = ['runbook.md', 'recovery.md']

export async function buildPages(): Promise<{
  dashboard: string
  runbook: string
  metafile: Metafile
}> {
  const { outputFiles, metafile } = await build({
    entryPoints: [join(DASHBOARD_FOLDER, 'main.tsx'), join(DASHBOARD_FOLDER, 'style.css')],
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
  })
  const readOutput = (end: string) =>
    (outputFiles.find(({ path }) => path.endsWith(end))?.text ?? '').trim()
  const style = buildThemeCss() + readOutput('.css')
  // A string inside the script must not close the script tag.
  const script = readOutput('.js').replaceAll('</script', '<\\/script')
  const noscript =
    '<noscript>The dashboard needs JavaScript. Use <code>murmur status</code> instead.</noscript>'
  return {
    dashboard: renderPage('Murmuration', style, noscript, script),
    runbook: renderPage(
      'Runbook',
      style,
      `<main class="manual card"><a href="./">Back to the dashboard</a>${renderRunbook()}</main>`,
    ),
    metafile,
  }
}

/**
 * Builds the CSS of the colour theme, which the simulation reports share, and of the nodes'
 * colours, which the terminal shares.
 */
function buildThemeCss() {
  const nodeRules = NODE_COLOURS.map((colour, i) => `.colour-${i}{--owner:${colour}}`)
  return themeVariablesCss(':root') + nodeRules.join('')
}

function renderPage(title: string, style: string, body: string, script?: string) {
  const policy = [
    "default-src 'none'",
    `style-src '${cspHash(style)}'`,
    ...(script === undefined ? [] : [`script-src '${cspHash(script)}'`, "connect-src 'self'"]),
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
