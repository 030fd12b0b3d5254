/** Lists the members of a checkout's exported classes, and the functions that read each of them. */
import { readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import ts from 'typescript'

/** A public or protected member of an exported class. */
export interface ClassMember {
  /** The names under which the class is exported. */
  readonly exportNames: readonly string[]
  /** The name of a static member starts with `static:`. */
  readonly name: string
  readonly isDeprecated: boolean
  /** Whether `@internal` keeps it out of the published types and the library reference. */
  readonly isInternal: boolean
  /** Whether the library reference shows a description, and the version that added it. */
  readonly isDocumented: boolean
  /**
   * The functions that would see an override: `this#put` for a method of the class itself, and
   * `src/agent/driver.ts#run` for any other. A class with a private constructor has none.
   */
  readonly readers: Set<string>
}

interface ExportedClass {
  readonly type: ts.Type
  readonly isExtensible: boolean
  /** The class and its base classes. */
  readonly lineage: readonly ts.Symbol[]
  readonly members: ReadonlyMap<string, ClassMember>
}

interface PropertyRead {
  readonly name: string
  readonly receiver: ts.Node
}

/** @param isWanted limits the search for readers, which takes most of the time */
export function listClassMembers(
  root: string,
  isWanted: (member: ClassMember, reader: string) => boolean = () => true,
): ClassMember[] {
  const entries = listEntryFiles(root)
  const options = { target: ts.ScriptTarget.ES2023, module: ts.ModuleKind.NodeNext, strict: true }
  const program = ts.createProgram(entries, { ...options, types: [] })
  const checker = program.getTypeChecker()
  const classes = [...findClasses(program, entries)].map(([symbol, exportNames]) =>
    describeClass(program, symbol, exportNames),
  )

  function addReader({ name, receiver }: PropertyRead): void {
    if (!classes.some(({ members }) => members.has(name))) return
    const isThis = receiver.kind === ts.SyntaxKind.ThisKeyword
    const owner = isThis ? 'this' : relative(root, receiver.getSourceFile().fileName)
    const reader = `${owner}#${getFunctionName(receiver)}`
    const candidates = classes.filter(({ members, isExtensible }) => {
      const member = members.get(name)
      return isExtensible && member !== undefined && isWanted(member, reader)
    })
    if (candidates.length === 0) return
    const type = checker.getApparentType(checker.getTypeAtLocation(receiver).getNonNullableType())
    if (type.getProperty(name) === undefined) return
    for (const candidate of candidates)
      if (
        candidate.lineage.includes(type.symbol) ||
        (!isThis && checker.isTypeAssignableTo(candidate.type, type))
      )
        candidate.members.get(name)?.readers.add(reader)
  }

  function visit(node: ts.Node): void {
    const read = toPropertyRead(node)
    if (read !== undefined) addReader(read)
    ts.forEachChild(node, visit)
  }

  for (const file of program.getSourceFiles()) if (!file.isDeclarationFile) visit(file)
  return classes.flatMap(({ members }) => [...members.values()])
}

/** Returns the lines of `members-*.txt`. An internal member is no promise, so it has no line. */
export function formatPublishedMembers(members: readonly ClassMember[]): string[] {
  return members
    .filter(({ isInternal }) => !isInternal)
    .map(({ exportNames, name, readers }) => [`${exportNames[0]}.${name}`, ...readers].join(' '))
}

function listEntryFiles(root: string): string[] {
  const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
    exports: Record<string, { default: string }>
  }
  return Object.values(exports).map((entry) =>
    join(root, entry.default.replace('dist', 'src').replace(/js$/, 'ts')),
  )
}

/** Returns the exported classes, with their exported names. */
function findClasses(program: ts.Program, entries: readonly string[]): Map<ts.Symbol, string[]> {
  const checker = program.getTypeChecker()
  const classes = new Map<ts.Symbol, string[]>()
  for (const entry of entries) {
    const file = program.getSourceFile(entry)
    const module = file && checker.getSymbolAtLocation(file)
    if (module === undefined) throw new Error(`The entry point ${entry} is missing.`)
    for (const exported of checker.getExportsOfModule(module)) {
      const [signature] = checker.getTypeOfSymbol(exported).getConstructSignatures()
      if (signature === undefined) continue
      const { symbol } = signature.getReturnType()
      classes.set(symbol, [...(classes.get(symbol) ?? []), exported.name])
    }
  }
  return classes
}

function describeClass(
  program: ts.Program,
  symbol: ts.Symbol,
  exportNames: readonly string[],
): ExportedClass {
  const checker = program.getTypeChecker()
  const type = checker.getDeclaredTypeOfSymbol(symbol)
  const staticSide = checker.getTypeOfSymbol(symbol)
  const properties = [
    ...type.getProperties().map((each) => [each.name, each] as const),
    ...staticSide.getProperties().map((each) => [`static:${each.name}`, each] as const),
  ]
  const members = new Map<string, ClassMember>()
  for (const [name, property] of properties) {
    const { valueDeclaration, declarations = [] } = property
    const isOurs = valueDeclaration?.getSourceFile().isDeclarationFile === false
    // The compiler's name for a member that is keyed by a symbol differs from run to run.
    if (!isOurs || isPrivate(valueDeclaration) || property.name.startsWith('__@')) continue
    const tags = property.getJsDocTags().map((tag) => tag.name)
    const isDeprecated = tags.includes('deprecated')
    const hasDescription = property.getDocumentationComment(checker).length > 0
    members.set(name, {
      exportNames,
      name,
      isDeprecated,
      isInternal: declarations.every((each) => ts.isInternalDeclaration(each)),
      isDocumented: hasDescription && tags.includes('since') && !isDeprecated,
      readers: new Set(),
    })
  }
  const isExtensible = !isPrivate(staticSide.getConstructSignatures()[0]?.declaration)
  return { type, isExtensible, lineage: listLineage(checker, symbol), members }
}

function listLineage(checker: ts.TypeChecker, symbol: ts.Symbol): ts.Symbol[] {
  const bases = checker.getDeclaredTypeOfSymbol(symbol).getBaseTypes() ?? []
  return [symbol, ...bases.flatMap((base) => listLineage(checker, base.symbol))]
}

function isPrivate(declaration: ts.Declaration | undefined): boolean {
  if (declaration === undefined) return false
  const name = ts.getNameOfDeclaration(declaration)
  if (name !== undefined && ts.isPrivateIdentifier(name)) return true
  return (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Private) !== 0
}

/** Recognizes `a.b` and `const { b } = a`. Neither `super.b` nor `a.b = c` sees an override. */
function toPropertyRead(node: ts.Node): PropertyRead | undefined {
  const { parent } = node
  if (ts.isPropertyAccessExpression(node)) {
    const isAssigned =
      ts.isBinaryExpression(parent) &&
      parent.left === node &&
      parent.operatorToken.kind === ts.SyntaxKind.EqualsToken
    if (isAssigned || node.expression.kind === ts.SyntaxKind.SuperKeyword) return undefined
    return { name: node.name.text, receiver: node.expression }
  }
  if (!ts.isBindingElement(node) || !ts.isObjectBindingPattern(parent)) return undefined
  const source = ts.isVariableDeclaration(parent.parent) ? parent.parent.initializer : undefined
  return { name: (node.propertyName ?? node.name).getText(), receiver: source ?? parent }
}

/** Returns the name of the class member or top-level function that contains a node. */
function getFunctionName(node: ts.Node): string {
  const outer = ts.findAncestor(
    node,
    (each) => ts.isClassElement(each) || ts.isSourceFile(each.parent),
  )
  if (outer === undefined) return ''
  if (ts.isConstructorDeclaration(outer)) return 'constructor'
  return ts.getNameOfDeclaration(outer as ts.Declaration)?.getText() ?? ''
}
