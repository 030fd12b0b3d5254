/**
 * Bundles the web worker that runs the book's "Change it" exercises: the lessons and the book's
 * node. The bundle changes with any of those sources, so it is built with the book and not
 * committed.
 */
import { build, type Plugin } from 'esbuild'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './run.ts'

/**
 * Writes `toys/worker.js`.
 *
 * @param folder the built book, or its source folder, which mdBook copies
 */
export async function bundleExerciseWorker(folder: string = join(root, 'book/src')): Promise<void> {
  const { outputFiles } = await build({
    entryPoints: [join(root, 'book/workshop/page/worker.ts')],
    write: false,
    bundle: true,
    minify: true,
    platform: 'browser',
    format: 'iife',
    target: 'es2022',
    define: { 'import.meta': JSON.stringify({ url: 'file:///' }) },
    logLevel: 'warning',
    plugins: [editableSourcesPlugin(), nodeStubPlugin()],
  })
  mkdirSync(join(folder, 'toys'), { recursive: true })
  const text = JSON.stringify(outputFiles[0]?.text)
  writeFileSync(join(folder, 'toys/worker.js'), `globalThis.murmurationToys = ${text}\n`)
}

/**
 * @returns a plugin that embeds, as source text, each file that a diff
 *   in the book modifies
 */
function editableSourcesPlugin(): Plugin {
  const pages = join(root, 'book/src')
  const paths = readdirSync(pages)
    .filter((name) => name.endsWith('.md'))
    .flatMap((name) => readFileSync(join(pages, name), 'utf8').match(/(?<=^--- )\S+/gm) ?? [])
  return {
    name: 'changeable',
    setup(bundle) {
      bundle.onLoad({ filter: /[.]ts$/ }, (file) => {
        const path = paths.find((each) => join(root, each) === file.path)
        if (path === undefined) return null
        const source = readFileSync(file.path, 'utf8').replaceAll('\r\n', '\n')
        return { contents: createLoaderModule(path, source) }
      })
    },
  }
}

/** @returns a module with the same imports and exports, which loads its code from a string */
function createLoaderModule(path: string, source: string): string {
  const imported = source.match(/(?<=^import (?!type )[^']*)'[^']+'/gm) ?? []
  const exported =
    source.match(/(?<=^export (abstract |async )?(const|class|function) )\w+/gm) ?? []
  const importMap = imported.map((name, i) => `${name}: $${i}`).join()
  return [
    `import { load as $load } from ${JSON.stringify(join(root, 'book/workshop/page/sources.ts'))}`,
    ...imported.map((name, i) => `import * as $${i} from ${name}`),
    `export const { ${exported.join()} } = $load('${path}', ${JSON.stringify(source)}, { ${importMap} })`,
  ].join('\n')
}

/**
 * Stubs Node's modules. The checks that run in the browser only need the list of chapters; those
 * that use sockets, files or the real agent run only in a terminal.
 */
function nodeStubPlugin(): Plugin {
  const chapters = JSON.stringify(readdirSync(join(root, 'book/course/chapters')))
  const contents = `module.exports = { readdirSync: () => ${chapters}, fileURLToPath: String }`
  return {
    name: 'without Node',
    setup(bundle) {
      bundle.onResolve({ filter: /^node:|given\/shipped[.]ts$/ }, () => ({
        path: 'node',
        namespace: 'absent',
      }))
      bundle.onLoad({ filter: /^/, namespace: 'absent' }, () => ({ contents }))
    },
  }
}
