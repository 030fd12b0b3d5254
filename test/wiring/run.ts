/**
 * `npm run soak -- wiring`: removes each statement of the agent's assembly in turn, and demands that
 * a test or the type check fails. Arguments select the removals whose FILE:LINE contains one of them.
 */
import { build, type Plugin } from 'esbuild'
import { once } from 'node:events'
import { readFileSync, rmSync } from 'node:fs'
import { relative, resolve } from 'node:path'
import { Worker } from 'node:worker_threads'
import ts from 'typescript'
import { preserveImportMeta } from '../harness/bundled.ts'
import { ASSEMBLIES } from './assemblies.ts'
import { addSwitches, applyRemoval, listRemovals, type Removal } from './removals.ts'

const THREAD = resolve('test/wiring/test-thread.ts')
/** Inside node_modules, so that the bundle can resolve packages. */
const BUNDLE = resolve(`node_modules/.cache/murmuration/wiring-${process.pid}.mjs`)
/** A removal can cause an endless loop, which counts as a failed test. */
const TIMEOUT_MS = 120_000

const filters = process.argv.slice(2)
const isSelected = ({ file, line }: Removal): boolean =>
  filters.length === 0 || filters.some((filter) => `${file}:${line}`.includes(filter))
const read = (file: string): string => readFileSync(file, 'utf8')

const undetected: Removal[] = []
let total = 0
for (const { files, tests } of ASSEMBLIES) {
  const removals = files.flatMap((file) => listRemovals(file, read(file))).filter(isSelected)
  if (removals.length === 0) continue
  total += removals.length
  await bundle(tests, removals)
  undetected.push(...(await listPassingTests(removals)))
  rmSync(BUNDLE)
}
const survivors = listPassingTypeCheck(undetected)
for (const removal of undetected) {
  const { file, line, start, end } = removal
  const what = survivors.includes(removal) ? 'NOTHING' : 'only the type check'
  console.log(`${file}:${line}: ${what} fails without ${read(file).slice(start, end)}`)
}
console.log(
  `${total} removals: ${total - undetected.length} fail a test, ` +
    `${undetected.length - survivors.length} only the type check, ${survivors.length} nothing.`,
)
process.exitCode = total > 0 && survivors.length === 0 ? 0 : 1

async function bundle(tests: readonly string[], removals: readonly Removal[]): Promise<void> {
  const importThread = (name: string): string => `import { ${name} } from ${JSON.stringify(THREAD)}`
  const redirectJest: Plugin = {
    name: 'redirect Jest',
    setup: (each) => each.onResolve({ filter: /^@jest\/globals$/ }, () => ({ path: THREAD })),
  }
  const addAllSwitches = (text: string, path: string): string => {
    const switched = addSwitches(relative('.', path), text, removals)
    return switched === text ? text : `${importThread('isRemoved')}\n${switched}`
  }
  const lines = [...tests.map((test) => `import './${test}'`), importThread('serve'), 'serve()']
  await build({
    stdin: { contents: lines.join('\n'), resolveDir: '.' },
    outfile: BUNDLE,
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    plugins: [redirectJest, preserveImportMeta(addAllSwitches)],
  })
}

/** Returns the removals with which all tests in the bundle still pass. */
async function listPassingTests(removals: readonly Removal[]): Promise<Removal[]> {
  const passing: Removal[] = []
  let thread = await startThread()
  for (const [index, removal] of removals.entries()) {
    try {
      if ((await runTests(thread, index)) === undefined) passing.push(removal)
    } catch {
      console.log(`${removal.file}:${removal.line}: the tests hang or crash without it`)
      await thread.terminate()
      thread = await startThread()
    }
  }
  await thread.terminate()
  return passing
}

async function startThread(): Promise<Worker> {
  const thread = new Worker(BUNDLE, { execArgv: [] })
  const failure = await runTests(thread, undefined)
  if (failure !== undefined) throw new Error(`A test fails without any removal: ${failure}`)
  return thread
}

/** @returns the first failure, if any */
async function runTests(thread: Worker, removal: number | undefined): Promise<string | undefined> {
  thread.postMessage(removal)
  const signal = AbortSignal.timeout(TIMEOUT_MS)
  const failure: unknown = (await once(thread, 'message', { signal }))[0]
  return typeof failure === 'string' ? failure : undefined
}

/** A name that a removal leaves unused does not count, because one would remove that name too. */
function listPassingTypeCheck(removals: readonly Removal[]): Removal[] {
  const config: unknown = ts.readConfigFile('tsconfig.json', read).config
  const { options } = ts.parseJsonConfigFileContent(config, ts.sys, '.')
  const settings = { ...options, noUnusedLocals: false, noUnusedParameters: false }
  const host = ts.createCompilerHost(settings)
  const parsed = new Map<string, ts.SourceFile | undefined>()
  return removals.filter((removal) => {
    const path = resolve(removal.file)
    const text = applyRemoval(read(path), removal)
    const changed = ts.createSourceFile(path, text, ts.ScriptTarget.Latest)
    const getSourceFile: ts.CompilerHost['getSourceFile'] = (name, version) => {
      if (name === path) return Object.assign(changed, { impliedNodeFormat: ts.ModuleKind.ESNext })
      if (!parsed.has(name)) parsed.set(name, host.getSourceFile(name, version))
      return parsed.get(name)
    }
    const program = ts.createProgram([path], settings, { ...host, getSourceFile })
    return program.getSemanticDiagnostics(changed).length === 0
  })
}
