/** Finds the mistakes in the reader's files that the compiler accepts. Each result is a line to print. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import type TypeScript from 'typescript'

let compiler: typeof TypeScript | undefined
/** The compiler takes a while to load, and most commands of the course parse nothing. */
const loadTypeScript = () =>
  (compiler ??= createRequire(import.meta.url)('typescript') as typeof TypeScript)

const NONDETERMINISTIC =
  /Math\.random|Date\.now|new Date\(\)|performance\.now|setTimeout|setInterval/

/** Node runs the sources as they are, so an import must name its file with the real extension. */
export function findBadImports(folder: string): string[] {
  const ts = loadTypeScript()
  return readSources(folder).flatMap(({ name, text }) => {
    const file = ts.createSourceFile(name, text, ts.ScriptTarget.Latest)
    return listImports(file).flatMap(({ literal, isErased }) => {
      const path = literal.text
      if (!path.startsWith('.') || /\.[cm]?ts$/.test(path)) return []
      if (isErased && path.endsWith('.js')) return []
      const isOtherKind = /\.([cm]?js|json)$/.test(path)
      if (isOtherKind && existsSync(join(folder, path))) return []
      const { line } = file.getLineAndCharacterOfPosition(literal.getStart(file))
      const where = `mine/${name}:${line + 1}`
      if (isOtherKind && !path.endsWith('.js')) return [`${where}: there is no file '${path}'.`]
      const fixed = `${path.replace(/\.js$/, '').replace(/\/$/, '/index')}.ts`
      return [`${where}: an import names its file with \`.ts\`. Write '${fixed}' for '${path}'.`]
    })
  })
}

/** Lists the paths of imports and re-exports. Node erases those that have only types. */
function listImports(
  node: TypeScript.Node,
): { literal: TypeScript.StringLiteralLike; isErased: boolean }[] {
  const ts = loadTypeScript()
  const found = (literal: TypeScript.Node | undefined, isErased: boolean) =>
    literal !== undefined && ts.isStringLiteralLike(literal) ? [{ literal, isErased }] : []
  if (ts.isImportDeclaration(node))
    return found(
      node.moduleSpecifier,
      node.importClause?.phaseModifier === ts.SyntaxKind.TypeKeyword,
    )
  if (ts.isExportDeclaration(node)) return found(node.moduleSpecifier, node.isTypeOnly)
  if (ts.isCallExpression(node) && node.expression.kind === ts.SyntaxKind.ImportKeyword)
    return found(node.arguments[0], false)
  const children: TypeScript.Node[] = []
  node.forEachChild((child) => void children.push(child))
  return children.flatMap(listImports)
}

export function findNondeterminism(folder: string): string[] {
  return readLines(folder).flatMap(({ where, line }) => {
    const found = NONDETERMINISTIC.exec(line)?.[0]
    if (found === undefined) return []
    return [`${where}: ${found} makes runs irreproducible: use \`random\`, \`now\` and \`wakeAt\`.`]
  })
}

function readLines(folder: string): { where: string; line: string }[] {
  return readSources(folder).flatMap(({ name, text }) =>
    text.split('\n').map((line, i) => ({ where: `mine/${name}:${i + 1}`, line })),
  )
}

function readSources(folder: string): { name: string; text: string }[] {
  return readdirSync(folder)
    .filter((name) => name.endsWith('.ts'))
    .map((name) => ({ name, text: readFileSync(join(folder, name), 'utf8') }))
}
