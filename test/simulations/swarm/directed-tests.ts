/** Runs single portable tests against changed source, in a Jest process of their own. */
import { spawn } from 'node:child_process'
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { text as readText } from 'node:stream/consumers'
import ts from 'typescript'
import * as v from 'valibot'

/** A test that was written for one case. The path is relative to `test`, and a part of the title suffices. */
export type DirectedTest = readonly [path: string, title: string]

const JestReportSchema = v.object({
  testResults: v.array(
    v.object({ assertionResults: v.array(v.object({ fullName: v.string(), status: v.string() })) }),
  ),
})

export interface TestResults {
  /** The full titles of the tests, by their result. */
  readonly passed: readonly string[]
  readonly failed: readonly string[]
  /** For each call of `recordCall`, the function and the full title of the running test. */
  readonly calls: readonly (readonly string[])[]
}

/** @param sources the changed text, by path relative to `src` */
export async function runDirectedTests(
  tests: readonly DirectedTest[],
  sources: ReadonlyMap<string, string>,
): Promise<TestResults> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'murmur-directed-'))
  const env = {
    ...process.env,
    TESTS_SOURCE_OVERRIDES: join(folder.path, 'sources.json'),
    TESTS_CALL_LOG: join(folder.path, 'calls.txt'),
  }
  const overrides = [...sources].map(([path, text]) => [resolve('src', path), text])
  writeFileSync(env.TESTS_SOURCE_OVERRIDES, JSON.stringify(Object.fromEntries(overrides)))
  writeFileSync(env.TESTS_CALL_LOG, '')
  const titles = tests.map(([, title]) => title.replace(/[^\w ]/g, '\\$&')).join('|')
  const paths = new Set(tests.map(([path]) => join('test', path)))
  const args = ['--runInBand', '--json', '--testNamePattern', titles, '--runTestsByPath', ...paths]
  const jest = spawn(process.execPath, ['node_modules/jest/bin/jest.js', ...args], { env })
  const [out, err] = await Promise.all([readText(jest.stdout), readText(jest.stderr)])
  if (out === '') throw new Error(err)
  const { testResults } = v.parse(JestReportSchema, JSON.parse(out))
  const all = testResults.flatMap(({ assertionResults }) => assertionResults)
  const listTitles = (wanted: string): string[] =>
    all.filter(({ status }) => status === wanted).map(({ fullName }) => fullName)
  const lines = readFileSync(env.TESTS_CALL_LOG, 'utf8').split('\n')
  const calls = lines.map((line) => line.split('\t'))
  return { passed: listTitles('passed'), failed: listTitles('failed'), calls }
}

/**
 * Returns the text of a source file in which these functions report each call as `path: name`.
 * @param path relative to `src`
 */
export function traceFunctions(path: string, names: readonly string[]): string {
  const text = readFileSync(join('src', path), 'utf8')
  const insertions: (readonly [offset: number, text: string])[] = []
  const visit = (node: ts.Node): void => {
    const declared = ts.isFunctionLike(node) ? ts.getNameOfDeclaration(node)?.getText() : undefined
    const name = ts.isGetAccessor(node) ? `get ${declared}` : declared
    const body = ts.isFunctionLike(node) && 'body' in node ? node.body : undefined
    if (name !== undefined && body !== undefined && names.includes(name)) {
      const call = `recordCall(${JSON.stringify(`${path}: ${name}`)})`
      if (ts.isBlock(body)) insertions.push([body.getStart() + 1, `${call};`])
      else insertions.push([body.getStart(), `(${call}, `], [body.getEnd(), ')'])
    }
    ts.forEachChild(node, visit)
  }
  visit(ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true))
  const traced = insertions
    .sort(([a], [b]) => b - a)
    .reduce((all, [offset, added]) => all.slice(0, offset) + added + all.slice(offset), text)
  const recorder = JSON.stringify(resolve('test/simulations/swarm/record-call.ts'))
  return `import { recordCall } from ${recorder}; ${traced}`
}
