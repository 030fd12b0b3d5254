/** Tests that test files, which share a process and its modules, do not affect each other. */
import { expect, jest, test } from '@jest/globals'
import { syncBuiltinESMExports } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import ts from 'typescript'
import { readSources } from '../harness/sources.ts'

test('useRealTimers also restores the timers that modules import by name', () => {
  const realSleep = sleep
  jest.useFakeTimers()
  syncBuiltinESMExports()
  const fakeSleep = sleep
  jest.useRealTimers()
  expect(fakeSleep).not.toBe(realSleep)
  expect(sleep).toBe(realSleep)
})

/** Returns the names from `@jest/globals` that a module uses outside its functions. */
function findGlobalsUsedAtImport(text: string): string[] {
  const names = /import \{([^}]*)\} from '@jest\/globals'/.exec(text)?.[1]?.match(/\w+/g)
  if (!names) return []
  const used: string[] = []
  const visit = (node: ts.Node): void => {
    if (ts.isImportDeclaration(node) || ts.isFunctionLike(node) || ts.isTypeNode(node)) return
    if (ts.isIdentifier(node) && names.includes(node.text)) used.push(node.text)
    ts.forEachChild(node, visit)
  }
  visit(ts.createSourceFile('module.ts', text, ts.ScriptTarget.Latest))
  return used
}

// A shared module is evaluated once per process, so it would keep the first test file's globals.
test("no module that test files share uses Jest's globals while it is imported", () => {
  const uses = readSources('test')
    .filter(({ path }) => !/\.(test|soak)\.ts$/.test(path))
    .flatMap(({ path, text }) => findGlobalsUsedAtImport(text).map((name) => `${path}: ${name}`))
  expect(uses).toEqual([])
})
