/** How the command is bundled: in chunks, and so that a late import means what it means to Node. */
import { join } from 'node:path'
import { readCommit } from './commit.mjs'
import { manifest } from './node-version.mjs'
import { root } from './run.mjs'

const AGENT = 'src/cli/agent-main.ts'
const AGENT_FILE = 'murmur-agent'
const COMMANDS = 'src/cli/run.ts'
const COMMANDS_FILE = 'murmur-commands'
const SHEBANG = '#!/usr/bin/env node'

/**
 * Why chunks and not one file: `murmur status` never needs what `murmur simulate` does, nor an
 * agent the API and the metrics until somebody asks, and text that is not loaded costs nothing. As
 * one file an idle agent takes 7 MB more. Names are kept, for readable stack traces; they cost 0.3
 * MB.
 *
 * @param {string} entry the source of the command
 * @param {Record<string, string>} [threads] sources that run in threads of their own, by file name
 * @returns {import('esbuild').BuildOptions & { write: false }}
 */
export function bundleOptions(entry, threads = {}) {
  return {
    entryPoints: { murmur: entry, ...threads },
    outdir: 'dist',
    absWorkingDir: root,
    bundle: true,
    splitting: true,
    chunkNames: 'chunks/[name]-[hash]',
    platform: 'node',
    format: 'esm',
    target: 'node20',
    minifyWhitespace: true,
    minifySyntax: true,
    // Node reads the maps only when asked to (--enable-source-maps), and coverage needs them.
    sourcemap: true,
    sourcesContent: false,
    write: false,
    logLevel: 'warning',
    define: {
      MURMUR_VERSION: JSON.stringify(manifest.version),
      MURMUR_COMMIT: JSON.stringify(readCommit()),
    },
    // CommonJS dependencies call `require`, which a module does not have.
    banner: {
      js: [
        SHEBANG,
        "import { createRequire as requireFrom } from 'node:module'",
        'const require = requireFrom(import.meta.url)',
      ].join('\n'),
    },
    plugins: [
      { name: 'late packages', setup: (build) => latePackages(build) },
      { name: 'native level', setup: nativeLevel },
      { name: 'pdf within', setup: pdfWithin },
    ],
  }
}

/**
 * `murmur agent`, bundled apart from the other commands. What it needs to start stands in one
 * chunk: esbuild puts into one what the same entries need, and here each late import needs all
 * that the agent began with, which is there by then. Among the chunks of all commands it began with
 * 61 files.
 *
 * @returns {import('esbuild').BuildOptions & { write: false }}
 */
export function agentOptions() {
  const entry = join(root, AGENT)
  return {
    ...bundleOptions(entry),
    entryPoints: { [AGENT_FILE]: entry },
    plugins: [
      { name: 'late packages', setup: (build) => latePackages(build, entry) },
      { name: 'native level', setup: nativeLevel },
    ],
  }
}

/**
 * The command itself, a file of its own that loads one of the two others, so that an agent never
 * loads the commands. It first looks which Node runs it: that of Debian 12 is too old, and that of
 * Ubuntu 22.04 could not even read the language of the others.
 *
 * @returns {import('esbuild').BuildOptions & { write: false }}
 */
export function commandOptions() {
  return {
    ...bundleOptions('src/cli/main.ts'),
    splitting: false,
    inject: ['scripts/node-version.mjs'],
    target: 'node12.20',
    banner: { js: SHEBANG },
    plugins: [{ name: 'the rest apart', setup: restApart }],
  }
}

/**
 * Every command but `murmur agent`.
 *
 * @param {Record<string, string>} threads sources that run in threads of their own, by file name
 * @returns {import('esbuild').BuildOptions & { write: false }}
 */
export function commandsOptions(threads) {
  return { ...bundleOptions(COMMANDS), entryPoints: { [COMMANDS_FILE]: COMMANDS, ...threads } }
}

/**
 * @param {import('esbuild').PluginBuild} build
 */
function restApart(build) {
  const files = { './agent-main.js': AGENT_FILE, './run.js': COMMANDS_FILE }
  for (const [path, file] of Object.entries(files))
    build.onResolve({ filter: /./ }, (asked) =>
      asked.path === path ? { path: `./${file}.js`, external: true } : null,
    )
}

/**
 * In a chunk of its own, a CommonJS package offers nothing but its default, where Node finds its
 * names too: `const { ClassicLevel } = await import('classic-level')` would be undefined. So each
 * package that is imported late is imported through a module that names what Node finds.
 *
 * @param {import('esbuild').PluginBuild} build
 * @param {string} [began] what has run whenever something is imported late
 */
function latePackages(build, began) {
  const first = began === undefined ? '' : `import ${JSON.stringify(began)}\n`
  build.onResolve({ filter: /./ }, ({ kind, path, resolveDir }) => {
    if (kind !== 'dynamic-import' || path.startsWith('node:')) return null
    if (!path.startsWith('.')) return { path, namespace: 'late' }
    return began === undefined ? null : { path, namespace: 'late own', pluginData: resolveDir }
  })
  build.onLoad({ filter: /.*/, namespace: 'late' }, async ({ path }) => {
    /** @type {object} */
    const found = await import(path)
    const names = Object.keys(found).filter((name) => /^[\w$]+$/.test(name))
    const contents = `${first}export { ${names.join(', ')} } from '${path}'`
    return { contents, resolveDir: root }
  })
  build.onLoad({ filter: /.*/, namespace: 'late own' }, ({ path, pluginData: resolveDir }) => ({
    contents: `${first}export * from '${path}'`,
    resolveDir,
  }))
}

/**
 * Two packages below pdfmake look for files beside their own source, unless they are taken in another form: pdfkit as a
 * module, and the table of unicode-properties as browsers get it.
 *
 * @param {import('esbuild').PluginBuild} build
 */
function pdfWithin(build) {
  build.onResolve({ filter: /^pdfkit$/ }, ({ kind, path, resolveDir }) =>
    kind === 'require-call' ? build.resolve(path, { kind: 'import-statement', resolveDir }) : null,
  )
  build.onLoad({ filter: /unicode-properties[\\/]binaryTrie\.node\.js$/ }, () => ({
    contents: "export * from './binaryTrie.browser.js'",
  }))
}

/**
 * classic-level looks for its native part beside its own source; from the bundle it must ask where
 * the package stands. Its loader takes the part for musl only on Alpine, so that is tried where its choice does not load.
 *
 * @param {import('esbuild').PluginBuild} build
 */
function nativeLevel(build) {
  build.onLoad({ filter: /classic-level[\\/]binding\.js$/ }, () => ({
    loader: 'js',
    contents: `
      const { dirname, join } = require('node:path')
      const find = require
      const place = dirname(find.resolve('classic-level/package.json'))
      try {
        module.exports = require('node-gyp-build')(place)
      } catch (error) {
        const own = process.platform + '-' + process.arch
        try {
          module.exports = find(join(place, 'prebuilds', own, 'classic-level.musl.node'))
        } catch {
          throw error
        }
      }`,
  }))
}
