/**
 * Checks statically that every field reachable from a node can be serialized in a snapshot. A
 * simulation covers only the states that it happens to reach.
 */
import { expect, test } from '@jest/globals'
import ts from 'typescript'
import { known } from '../../src/base/assert.js'
import { VIEWS } from '../../src/base/snapshot.js'
import { nodeClasses } from '../../src/cluster/node-snapshot.js'

const FILE = 'src/cluster/node.ts'
const COLLECTION = /^(Readonly)?(Array|Map|Set)$/

const program = ts.createProgram([FILE], { strict: true, types: [], lib: ['lib.es2023.d.ts'] })
const checker = program.getTypeChecker()

const isOfPrototype = (node: ts.Node): boolean =>
  ts.isMethodDeclaration(node) || ts.isMethodSignature(node) || ts.isAccessor(node)

/**
 * Walks an exported type. Returns the paths to fields that a snapshot cannot serialize, and all
 * classes encountered.
 */
function reached(root: string, classes: readonly string[]): { odd: string[]; met: Set<string> } {
  const seen = new Set<ts.Type>()
  const odd: string[] = []
  const met = new Set<string>()
  const visit = (type: ts.Type, way: string): void => {
    if (seen.has(type)) return
    seen.add(type)
    if (type.isUnionOrIntersection()) return type.types.forEach((each) => visit(each, way))
    const { BigIntLike, ESSymbolLike, Any, Unknown, NonPrimitive, Object } = ts.TypeFlags
    const refuse = (): void => void odd.push(`${way}: ${checker.typeToString(type)}`)
    if (type.flags & (BigIntLike | ESSymbolLike | Any | Unknown | NonPrimitive)) return refuse()
    const symbol = type.getSymbol()
    const name = symbol?.name ?? ''
    if (!(type.flags & Object) || VIEWS.some((view) => view.name === name)) return
    if (COLLECTION.test(name) || checker.isTupleType(type))
      return checker.getTypeArguments(type as ts.TypeReference).forEach((each) => visit(each, way))
    const isClass = ((symbol?.flags ?? 0) & ts.SymbolFlags.Class) !== 0
    if (isClass) met.add(name)
    const isBuiltIn = symbol?.valueDeclaration?.getSourceFile().isDeclarationFile === true
    if (isBuiltIn || type.getCallSignatures().length > 0 || (isClass && !classes.includes(name)))
      return refuse()
    for (const { type: value } of checker.getIndexInfosOfType(type)) visit(value, way)
    for (const field of type.getProperties())
      if (field.declarations?.some(isOfPrototype) !== true)
        visit(checker.getTypeOfSymbol(field), `${isClass ? name : way}.${field.name}`)
  }
  const module = checker.getSymbolAtLocation(known(program.getSourceFile(FILE), FILE))
  const exported = checker.tryGetMemberInModuleExports(root, known(module, 'a module'))
  visit(checker.getDeclaredTypeOfSymbol(known(exported, root)), root)
  return { odd, met }
}

test('every field type reachable from Node can be serialized', () => {
  const { odd, met } = reached('Node', Object.keys(nodeClasses))
  // This field holds a record, a list of change requests and two numbers, for comparison by
  // identity.
  expect(odd).toEqual(['Requests.seen: unknown'])
  // Pages is abstract.
  expect(Object.keys(nodeClasses).filter((name) => !met.has(name))).toEqual(['Pages'])
})

test('the check detects a class that is missing from the registry', () => {
  const others = Object.keys(nodeClasses).filter((name) => name !== 'LinkedQueue')
  expect(reached('Node', others).odd).toContainEqual(expect.stringContaining('LinkedQueue'))
})

test.each(['NodeCommand', 'NodeEvent'])('a %s is recorded without classes', (root) => {
  expect(reached(root, []).odd).toEqual([])
})
