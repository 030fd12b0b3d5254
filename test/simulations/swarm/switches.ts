/**
 * Plants all bugs in one bundle, each behind a runtime switch. This avoids one build per bug, and a
 * warmed-up worker is several times faster than a new one. The body of each affected function is
 * duplicated: once unchanged, and once per bug. Code that runs at module load cannot be switched.
 */
import type { Plugin } from 'esbuild'
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import ts from 'typescript'
import {
  applySourceChange,
  createSourcePlugin,
  listSourceChanges,
  getSourcePath,
} from './bundle.ts'
import type { SourceChange, PlantedBug } from './planted.ts'

interface SwitchedChange {
  /** The index in the list of bugs. */
  readonly bug: number
  readonly change: SourceChange
}

/** Plants the bugs in a worker thread, whose tasks select them. */
export function createSwitchPlugin(bugs: readonly PlantedBug[]): Plugin {
  return createSourcePlugin(plantBehindSwitches(bugs, 'test/simulations/swarm/active-bug.ts'))
}

/**
 * Returns the changed text of each affected file, by path relative to `src`.
 * @param selector the module that exports `isBugActive`, which takes an index in `bugs`
 */
export function plantBehindSwitches(
  bugs: readonly PlantedBug[],
  selector: string,
): Map<string, string> {
  const all = bugs.flatMap((planted, bug) =>
    listSourceChanges(planted).map((change) => ({ bug, change })),
  )
  const header = `import { isBugActive } from ${JSON.stringify(resolve(selector))}`
  const paths = new Set(all.map(({ change }) => getSourcePath(change)))
  return new Map(
    [...paths].map((path) => {
      const changesHere = all.filter(({ change }) => getSourcePath(change) === path)
      const text = readFileSync(join('src', path), 'utf8')
      return [path, `${header}\n${insertSwitches(text, changesHere)}`]
    }),
  )
}

function insertSwitches(text: string, all: readonly SwitchedChange[]): string {
  const tree = parseSource(text)
  const bodies = new Map<ts.Node, SwitchedChange[]>()
  for (const entry of all) {
    const { file, right } = entry.change
    const body = findEnclosingBody(tree, text, entry.change)
    if (body === undefined) throw new Error(`no function in ${file} contains: ${right}`)
    bodies.set(body, [...(bodies.get(body) ?? []), entry])
  }
  // Rewrite from the end of the file, so that earlier offsets stay valid.
  return [...bodies].sort(([a], [b]) => b.pos - a.pos).reduce(withSwitch, text)
}

function withSwitch(
  text: string,
  [body, changesHere]: [ts.Node, readonly SwitchedChange[]],
): string {
  const from = body.getStart()
  const to = body.getEnd()
  const original = text.slice(from, to)
  const switched = [...new Set(changesHere.map(({ bug }) => bug))].reduce((otherwise, bug) => {
    const changes = changesHere.filter((entry) => entry.bug === bug).map(({ change }) => change)
    const mutated = changes.reduce(applySourceChange, original)
    return ts.isBlock(body)
      ? `{ if (isBugActive(${bug})) ${mutated} else ${otherwise} }`
      : `(isBugActive(${bug}) ? (${mutated}) : (${otherwise}))`
  }, original)
  return text.slice(0, from) + switched + text.slice(to)
}

/** The body of the outermost function that holds the whole change. */
function findEnclosingBody(
  tree: ts.SourceFile,
  text: string,
  change: SourceChange,
): ts.Node | undefined {
  const from = text.indexOf(change.right)
  const to = from + change.right.length
  const search = (node: ts.Node): ts.Node | undefined => {
    if (node.getStart() > from || node.getEnd() < to) return undefined
    const body = ts.isFunctionLike(node) && 'body' in node ? node.body : undefined
    return isNode(body) && body.getStart() <= from && body.getEnd() >= to
      ? body
      : ts.forEachChild(node, search)
  }
  return ts.forEachChild(tree, search)
}

function isNode(value: unknown): value is ts.Node {
  return typeof value === 'object' && value !== null && 'kind' in value
}

function parseSource(text: string): ts.SourceFile {
  return ts.createSourceFile('planted.ts', text, ts.ScriptTarget.Latest, true)
}
