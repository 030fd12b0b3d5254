/**
 * The esbuild options for the CLI: split into chunks, with dynamic imports that behave as they do
 * in Node.
 */
import type { BuildOptions, PluginBuild } from 'esbuild'
import { join, relative } from 'node:path'
import { FEATURES } from '../src/features/list.ts'
import { readCommit } from './commit.ts'
import { manifest } from './node-version.mjs'
import { root } from './run.ts'

const AGENT_ENTRY = 'src/cli/agent-main.ts'
/** The agent loads this once it has read its settings. */
const AGENT_PROCESS = 'src/compose/agent-process.ts'
/** The code that reads them. */
const SETTINGS_READER = /src[\\/](cli|agent[\\/]configuration)[\\/]/
const AGENT_FILE = 'murmur-agent'
const COMMANDS_ENTRY = 'src/cli/run.ts'
const COMMANDS_FILE = 'murmur-commands'
/** What every command loads, and the queries such as `status`, which scripts run most often. */
const COMMANDS_STARTUP = [COMMANDS_ENTRY, 'src/cli/queries/queries.ts']
const GOSSIP_ENTRY = 'src/entry/gossip.ts'
/**
 * Each of these starts a chunk of the agent's startup code. V8 needs about five times a file's size
 * to parse it, and the C library often keeps that memory for good.
 */
const AGENT_CHUNK_ROOTS = {
  'chunks/gossip': 'src/gossip/gossip.ts',
  'chunks/ring-consensus': 'src/cluster/changes/ring-consensus.ts',
  'chunks/node': 'src/node/node.ts',
  'chunks/winston': 'winston',
}
const SHEBANG = '#!/usr/bin/env node'
/** CommonJS dependencies and built-in modules are loaded with `require`, which ES modules lack. */
const DEFINE_REQUIRE = [
  "import { createRequire as requireFrom } from 'node:module'",
  'const require = requireFrom(import.meta.url)',
].join('\n')

/**
 * Options shared by all bundles. Code is split so that each command loads only what it uses; an
 * agent, for example, loads the API and metrics on first request. As a single file, an idle agent
 * uses 7 MB more. Identifiers are not minified, which costs 0.3 MB and keeps stack traces readable.
 *
 * @param entry the CLI's entry point
 * @param startupModules modules to keep together in a few chunks
 */
export function bundleOptions(
  entry: string,
  startupModules: readonly string[] = [],
): BuildOptions & { write: false } {
  return {
    entryPoints: { murmur: entry },
    outdir: 'dist',
    absWorkingDir: root,
    bundle: true,
    splitting: true,
    chunkNames: 'chunks/[name]-[hash]',
    platform: 'node',
    format: 'esm',
    target: 'node26',
    minifyWhitespace: true,
    minifySyntax: true,
    // Coverage needs source maps. Node loads them only with --enable-source-maps.
    sourcemap: true,
    sourcesContent: false,
    write: false,
    logLevel: 'warning',
    define: {
      MURMUR_VERSION: JSON.stringify(manifest.version),
      MURMUR_COMMIT: JSON.stringify(readCommit()),
    },
    banner: { js: DEFINE_REQUIRE },
    plugins: [
      {
        name: 'wrap dynamic imports',
        setup: (build) => wrapDynamicImports(build, () => startupModules),
      },
      { name: 'built-in modules', setup: (build) => loadBuiltinsWith(build, 'require') },
      { name: 'native level', setup: locateLevelBinding },
      { name: 'inline PDF assets', setup: inlinePdfAssets },
      { name: 'static feature commands', setup: importFeatureCommandsStatically },
    ],
  }
}

/**
 * Bundles `murmur agent` separately, so that its startup code is a few chunks instead of 61.
 * esbuild groups code by the entry points that use it, so every dynamic import is made to depend on
 * the startup code that is already loaded by then.
 */
export function agentOptions(): BuildOptions & { write: false } {
  const entry = join(root, AGENT_ENTRY)
  const listLoaded = (importer: string) =>
    SETTINGS_READER.test(importer) ? [AGENT_ENTRY] : [AGENT_ENTRY, AGENT_PROCESS]
  return {
    ...bundleOptions(entry),
    entryPoints: { [AGENT_FILE]: entry, ...AGENT_CHUNK_ROOTS },
    // Omits winston's own debug output, and the color library that it needs.
    alias: { '@dabh/diagnostics': '@dabh/diagnostics/node/production.js' },
    plugins: [
      { name: 'wrap dynamic imports', setup: (build) => wrapDynamicImports(build, listLoaded) },
      { name: 'built-in modules', setup: (build) => loadBuiltinsWith(build, 'require') },
      { name: 'native level', setup: locateLevelBinding },
    ],
  }
}

/**
 * The launcher, which loads either the agent bundle or the bundle of the other commands. It checks
 * the Node version first, and targets old syntax for that: Debian 12's Node is too old, and Ubuntu
 * 22.04's could not even parse the other bundles.
 */
export function launcherOptions(): BuildOptions & { write: false } {
  return {
    ...bundleOptions('src/cli/main.ts'),
    splitting: false,
    inject: ['scripts/node-version.mjs'],
    target: 'node12.20',
    banner: { js: `${SHEBANG}\n${DEFINE_REQUIRE}` },
    plugins: [
      { name: 'external entry bundles', setup: externalizeEntryBundles },
      { name: 'built-in modules', setup: (build) => loadBuiltinsWith(build, 'require') },
    ],
  }
}

/**
 * Bundles every command except `murmur agent`. As for the agent, the startup code is a few chunks,
 * because loading dozens takes more CPU time than running a query.
 *
 * @param threads entry points of worker threads, by output file name
 */
export function commandsOptions(threads: Record<string, string>): BuildOptions & { write: false } {
  return {
    ...bundleOptions(COMMANDS_ENTRY, COMMANDS_STARTUP),
    entryPoints: { [COMMANDS_FILE]: COMMANDS_ENTRY, ...threads },
  }
}

/**
 * Bundles the entry point `/gossip`, which is for processes that need little else. Loading its
 * modules one by one takes several times the CPU time, and more memory. Encryption stays a separate
 * chunk.
 */
export function gossipEntryOptions(): BuildOptions & { write: false } {
  return {
    ...bundleOptions(GOSSIP_ENTRY),
    entryPoints: { gossip: GOSSIP_ENTRY },
    outdir: 'dist/entry',
    sourcemap: false,
    banner: {},
    plugins: [
      {
        name: 'built-in modules',
        setup: (build) => loadBuiltinsWith(build, 'process.getBuiltinModule'),
      },
    ],
  }
}

function externalizeEntryBundles(build: PluginBuild) {
  const files = { './agent-main.ts': AGENT_FILE, './run.ts': COMMANDS_FILE }
  for (const [path, file] of Object.entries(files))
    build.onResolve({ filter: /./ }, (request) =>
      request.path === path ? { path: `./${file}.js`, external: true } : null,
    )
}

/**
 * In its own chunk, a CommonJS package has only a default export, whereas Node also detects named
 * exports. `const { ClassicLevel } = await import('classic-level')` would give undefined. So each
 * dynamically imported package is wrapped in a module that re-exports the names that Node detects.
 *
 * @param listLoaded the modules that a dynamic import in
 *   that file loads first
 */
function wrapDynamicImports(
  build: PluginBuild,
  listLoaded: (importer: string) => readonly string[],
) {
  build.onResolve({ filter: /./ }, ({ kind, path, importer, resolveDir }) => {
    if (kind !== 'dynamic-import' || path.startsWith('node:')) return null
    const first = listLoaded(importer)
      .map((module) => `import ${JSON.stringify(join(root, module))}\n`)
      .join('')
    if (!path.startsWith('.')) return { path, namespace: 'lazy-package', pluginData: first }
    return {
      path: relative(root, join(resolveDir, path)),
      namespace: 'lazy-module',
      pluginData: first,
    }
  })
  build.onLoad({ filter: /.*/, namespace: 'lazy-package' }, async ({ path, pluginData: first }) => {
    const found = (await import(path)) as object
    const names = Object.keys(found).filter((name) => /^[\w$]+$/.test(name))
    const contents = `${first}export { ${names.join(', ')} } from '${path}'`
    return { contents, resolveDir: root }
  })
  build.onLoad({ filter: /.*/, namespace: 'lazy-module' }, ({ path, pluginData: first }) => ({
    contents: `${first}export * from ${JSON.stringify(join(root, path))}`,
    resolveDir: root,
  }))
}

/**
 * Replaces src/features/commands.ts with static imports of the same modules. Each dynamic import
 * would be a chunk of its own, and every command would need a tenth more CPU time to start.
 */
function importFeatureCommandsStatically(build: PluginBuild) {
  build.onLoad({ filter: /src[\\/]features[\\/]commands\.ts$/ }, () => {
    const features = FEATURES.filter(({ hasCommands }) => hasCommands)
    const lines = [
      ...features.map(
        ({ name }, i) => `import { commands as c${i} } from './${name}/cli/index.ts'`,
      ),
      `export const featureCommands = [${features.map((_, i) => `c${i}`).join(', ')}]`,
    ]
    return { contents: lines.join('\n') }
  })
}

/**
 * An `import` of a built-in module evaluates all its exports, which loads WebCrypto and other parts
 * that Node would load on demand. So each is replaced by a module that reads only the exports that
 * the bundle uses.
 *
 * @param loader the name of a function that returns a built-in module
 */
function loadBuiltinsWith(build: PluginBuild, loader: string) {
  build.onResolve({ filter: /^node:/ }, ({ kind, path }) =>
    kind === 'import-statement' ? { path, namespace: 'builtin' } : null,
  )
  build.onLoad({ filter: /.*/, namespace: 'builtin' }, async ({ path }) => {
    const found = (await import(path)) as object
    // Old Node versions, which the launcher must run on, cannot `require` a name with the prefix.
    const module = `${loader}('${path.replace('node:', '')}')`
    const read = `const read = (name) => name === 'default' ? ${module} : ${module}[name]`
    const exports = Object.keys(found).map(
      (name) => `const $${name} = /* @__PURE__ */ read('${name}'); export { $${name} as ${name} }`,
    )
    return { contents: [read, ...exports].join('\n') }
  })
}

/**
 * Two dependencies of pdfmake read files next to their source, which fails in a bundle. Use their
 * self-contained variants: pdfkit's ES module and the browser table of unicode-properties.
 */
function inlinePdfAssets(build: PluginBuild) {
  build.onResolve({ filter: /^pdfkit$/ }, ({ kind, path, resolveDir }) =>
    kind === 'require-call' ? build.resolve(path, { kind: 'import-statement', resolveDir }) : null,
  )
  build.onLoad({ filter: /unicode-properties[\\/]binaryTrie\.node\.js$/ }, () => ({
    contents: "export * from './binaryTrie.browser.js'",
  }))
}

/**
 * classic-level loads its native binding relative to its source, so the bundle must resolve the
 * package's folder instead. Its loader picks the musl binary only on Alpine, so that binary is
 * added as a fallback.
 */
function locateLevelBinding(build: PluginBuild) {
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
