/**
 * Checks statically that every field reachable from a node can be serialized in a snapshot. A
 * simulation covers only the states that it happens to reach.
 */
import { expect, test } from '@jest/globals'
import ts from 'typescript'
import { assertDefined } from '../../../src/base/assert.ts'
import { TYPED_ARRAY_CLASSES } from '../../../src/features/recording/core/snapshot-writer.ts'
import { nodeClasses } from '../../../src/features/recording/core/node-snapshot.ts'

const FILE = 'src/node/node.ts'
const COLLECTION = /^(Readonly)?(Array|Map|Set)$/

const program = ts.createProgram([FILE], { strict: true, types: [], lib: ['lib.es2025.d.ts'] })
const checker = program.getTypeChecker()

const isPrototypeMember = (node: ts.Node): boolean =>
  ts.isMethodDeclaration(node) || ts.isMethodSignature(node) || ts.isAccessor(node)

/**
 * Walks an exported type. Returns the paths to fields that a snapshot cannot serialize, and all
 * classes encountered.
 */
function findUnserializable(
  root: string,
  classes: readonly string[],
): { unserializable: string[]; reachedClasses: Set<string> } {
  const visited = new Set<ts.Type>()
  const unserializable: string[] = []
  const reachedClasses = new Set<string>()
  const visit = (type: ts.Type, path: string): void => {
    if (type.isUnionOrIntersection()) return type.types.forEach((each) => visit(each, path))
    const { BigIntLike, ESSymbolLike, Any, Unknown, NonPrimitive, Object } = ts.TypeFlags
    const report = (): void => void unserializable.push(`${path}: ${checker.typeToString(type)}`)
    if (type.flags & (BigIntLike | ESSymbolLike | Any | Unknown | NonPrimitive)) return report()
    const symbol = type.getSymbol()
    const name = symbol?.name ?? ''
    if (!(type.flags & Object) || TYPED_ARRAY_CLASSES.some((view) => view.name === name)) return
    if (COLLECTION.test(name) || checker.isTupleType(type))
      return checker.getTypeArguments(type as ts.TypeReference).forEach((each) => visit(each, path))
    // Only objects are skipped when seen again, so that every field of type `unknown` is reported.
    if (visited.has(type)) return
    visited.add(type)
    const isClass = ((symbol?.flags ?? 0) & ts.SymbolFlags.Class) !== 0
    if (isClass) reachedClasses.add(name)
    const isBuiltIn = symbol?.valueDeclaration?.getSourceFile().isDeclarationFile === true
    if (isBuiltIn || type.getCallSignatures().length > 0 || (isClass && !classes.includes(name)))
      return report()
    for (const { type: value } of checker.getIndexInfosOfType(type)) visit(value, path)
    for (const field of type.getProperties())
      if (field.declarations?.some(isPrototypeMember) !== true)
        visit(checker.getTypeOfSymbol(field), `${isClass ? name : path}.${field.name}`)
  }
  const module = checker.getSymbolAtLocation(assertDefined(program.getSourceFile(FILE), FILE))
  const exported = checker.tryGetMemberInModuleExports(root, assertDefined(module, 'a module'))
  visit(checker.getDeclaredTypeOfSymbol(assertDefined(exported, root)), root)
  return { unserializable, reachedClasses }
}

test('every field type reachable from Node can be serialized', () => {
  const { unserializable, reachedClasses } = findUnserializable('Node', Object.keys(nodeClasses))
  // These fields only refer to values that other fields hold with their types: the maps that
  // components created from a lifetime, and earlier inputs for comparison by identity.
  expect([...new Set(unserializable)].sort()).toEqual([
    'AutomaticRules.lastInputs: unknown',
    'MemberLifetime.collections: unknown',
    'PendingRequests.lastInputs: unknown',
  ])
  expect([...reachedClasses]).toContain('RingProposer')
})

test('the check detects a class that is missing from the registry', () => {
  const others = Object.keys(nodeClasses).filter((name) => name !== 'LinkedQueue')
  expect(findUnserializable('Node', others).unserializable).toContainEqual(
    expect.stringContaining('LinkedQueue'),
  )
})

test.each(['NodeCommand', 'NodeEvent'])('a %s is recorded without classes', (root) => {
  expect(findUnserializable(root, []).unserializable).toEqual([])
})
