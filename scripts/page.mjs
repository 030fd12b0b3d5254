/**
 * Builds the pages that an agent serves: the dashboard, and the runbook that its findings link to.
 * Each is one self-contained file with a strict Content Security Policy.
 */
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, posix } from 'node:path'
import { root } from './run.mjs'

const DASHBOARD_FOLDER = join(root, 'src/features/dashboard/page')
const RUNBOOK_PAGES = ['runbook.md', 'recovery.md']

/**
 * @returns {Promise<{
 *   dashboard: string
 *   runbook: string
 *   metafile: import('esbuild').Metafile
 * }>}
 */
export async function buildPages() {
  const { build } = await import('esbuild')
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
  /** @param {string} end */
  const readOutput = (end) =>
    (outputFiles.find(({ path }) => path.endsWith(end))?.text ?? '').trim()
  const style = (await buildThemeCss()) + readOutput('.css')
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
async function buildThemeCss() {
  /** @type {typeof import('../src/features/common/core/markup/theme.ts')} */
  const theme = await import(await compileToUrl('src/features/common/core/markup/theme.ts'))
  /** @type {typeof import('../src/cli/layout/node-colours.ts')} */
  const { NODE_COLOURS } = await import(await compileToUrl('src/cli/layout/node-colours.ts'))
  const nodeRules = NODE_COLOURS.map((colour, i) => `.colour-${i}{--owner:${colour}}`)
  return theme.themeVariablesCss(':root') + nodeRules.join('')
}

/**
 * Compiles a TypeScript module to a URL that this script can import.
 * @param {string} path relative to the repository
 */
async function compileToUrl(path) {
  const { build } = await import('esbuild')
  const entryPoints = [join(root, path)]
  const { outputFiles } = await build({ entryPoints, bundle: true, format: 'esm', write: false })
  return `data:text/javascript,${encodeURIComponent(outputFiles[0]?.text ?? '')}`
}

/**
 * @param {string} title
 * @param {string} style
 * @param {string} body
 * @param {string} [script]
 */
function renderPage(title, style, body, script) {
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
  /** @type {new () => { render(text: string): string }} */
  const Markdown = createRequire(import.meta.url)('markdown-it')
  return new Markdown()
    .render(texts.join('\n').replace(/^<!--.*-->$/gm, ''))
    .replace(
      /<(h[1-4])>(.*?)<\/h/g,
      (_, tag, words) => `<${tag} id="${slugify(words)}">${words}</h`,
    )
    .replace(/<a href="([^#"]+)(#[^"]*)?">(.*?)<\/a>/gs, (_, file, anchor = '', words) =>
      RUNBOOK_PAGES.includes(file)
        ? `<a href="${anchor === '' ? '#' : anchor}">${words}</a>`
        : `<a class="unserved">${words}</a> (<code>${posix.join('docs', file)}${anchor}</code>)`,
    )
}

/** @param {string} heading */
function slugify(heading) {
  return heading
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-')
}

/** @param {string} text the exact content of a script or style element */
function cspHash(text) {
  return `sha256-${createHash('sha256').update(text).digest('base64')}`
}
