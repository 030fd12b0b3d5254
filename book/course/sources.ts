/** Finds the mistakes in the reader's files that the compiler accepts. Each result is a line to print. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** The path in `from './x'`, `import './x'` or `import('./x')`. */
const RELATIVE_IMPORT = /(?<!\.)\b(?:from\s*|import\s*\(?\s*)(['"])(\.\.?\/[^'"]*)\1/g
/** Comments, and imports of types that the compiler accepts. Node erases both. */
const INERT =
  /(?<!\S)(?:\/\/.*|\/\*[^]*?\*\/)|\b(?:import|export) type [^'";=]*from ['"].*?\.js['"]/g
const NONDETERMINISTIC =
  /Math\.random|Date\.now|new Date\(\)|performance\.now|setTimeout|setInterval/

/** Node runs the sources as they are, so an import must name its file with the real extension. */
export function findBadImports(folder: string): string[] {
  const withoutInert = (source: string): string =>
    source.replace(INERT, (found) => found.replace(/[^\n]/g, ''))
  return readLines(folder, withoutInert).flatMap(({ where, line }) =>
    [...line.matchAll(RELATIVE_IMPORT)].flatMap(([, , path = '']) => {
      const isOtherFile = /\.([cm]?js|json)$/.test(path) && existsSync(join(folder, path))
      if (/\.[cm]?ts$/.test(path) || isOtherFile) return []
      const fixed = `${path.replace(/\.js$/, '')}.ts`
      return [`${where}: an import names its file with \`.ts\`. Write '${fixed}' for '${path}'.`]
    }),
  )
}

export function findNondeterminism(folder: string): string[] {
  return readLines(folder).flatMap(({ where, line }) => {
    const found = NONDETERMINISTIC.exec(line)?.[0]
    if (found === undefined) return []
    return [`${where}: ${found} makes runs irreproducible: use \`random\`, \`now\` and \`wakeAt\`.`]
  })
}

function readLines(
  folder: string,
  prepare = (source: string): string => source,
): { where: string; line: string }[] {
  return readdirSync(folder)
    .filter((name) => name.endsWith('.ts'))
    .flatMap((name) =>
      prepare(readFileSync(join(folder, name), 'utf8'))
        .split('\n')
        .map((line, i) => ({ where: `mine/${name}:${i + 1}`, line })),
    )
}
