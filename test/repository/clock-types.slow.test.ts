/**
 * Completes the type check of `MonotonicMillis` and `WallMillis`. The compiler rejects an assignment
 * of one to the other, but its operators accept any two numbers.
 */
import { expect, test } from '@jest/globals'
import { readdirSync } from 'node:fs'
import { join, relative } from 'node:path'
import ts from 'typescript'
import { assertDefined } from '../../src/base/assert.ts'

const REPORT_FOLDERS = [
  'src/reports',
  'src/operations',
  'src/agent/api',
  'src/features/doctor',
  'src/features/monitoring',
]
const EXAMPLES = 'test/repository/mixed-clocks.ts'

test('no report subtracts or compares times of different clocks, or shows a monotonic time as a date', () => {
  const files = REPORT_FOLDERS.flatMap((folder) =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.ts'))
      .map((name) => join(folder, name)),
  )
  expect(findMixedClocks([...files, EXAMPLES])).toEqual(
    [
      'wall - monotonic',
      'wall - (wall > 0 ? wall : monotonic)',
      'monotonic + 1000 < wall - 1000',
      'new Date(monotonic)',
    ].map((text) => `${EXAMPLES}: ${text}`),
  )
})

/** Returns the file and text of each expression that mixes the clocks. */
function findMixedClocks(files: readonly string[]): string[] {
  const program = ts.createProgram(files, {
    strict: true,
    module: ts.ModuleKind.NodeNext,
    lib: ['lib.es2025.d.ts'],
    types: [],
  })
  const checker = program.getTypeChecker()
  const found: string[] = []
  const visit = (node: ts.Node): void => {
    if (isMixed(checker, node))
      found.push(`${relative('.', node.getSourceFile().fileName)}: ${node.getText()}`)
    else ts.forEachChild(node, visit)
  }
  for (const file of files) visit(assertDefined(program.getSourceFile(file), file))
  return found
}

const CHECKED_OPERATORS = new Set(['-', '<', '<=', '>', '>='])

function isMixed(checker: ts.TypeChecker, node: ts.Node): boolean {
  if (ts.isNewExpression(node) && node.expression.getText() === 'Date')
    return (node.arguments ?? []).some((each) => listClocks(checker, each).includes('monotonic'))
  if (!ts.isBinaryExpression(node) || !CHECKED_OPERATORS.has(node.operatorToken.getText()))
    return false
  return new Set([node.left, node.right].flatMap((each) => listClocks(checker, each))).size > 1
}

/** Returns the clocks that a value may come from. A duration has none. */
function listClocks(checker: ts.TypeChecker, node: ts.Expression): string[] {
  if (ts.isParenthesizedExpression(node)) return listClocks(checker, node.expression)
  if (ts.isBinaryExpression(node) && ['+', '-'].includes(node.operatorToken.getText())) {
    const left = listClocks(checker, node.left)
    const right = listClocks(checker, node.right)
    if (node.operatorToken.getText() === '+') return [...left, ...right]
    return right.length === 0 ? left : []
  }
  const type = checker.getTypeAtLocation(node)
  return (type.isUnion() ? type.types : [type]).flatMap((member) => {
    const tag = member.isIntersection() ? member.getProperty('clock') : undefined
    const clock = tag && checker.getTypeOfSymbol(tag).getNonNullableType()
    return clock?.isStringLiteral() === true ? [clock.value] : []
  })
}
