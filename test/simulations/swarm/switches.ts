/**
 * Plants all bugs in one bundle, each behind a runtime switch. This avoids one build per bug, and a
 * warmed-up worker is several times faster than a new one. The body of each affected function is
 * duplicated: once unchanged, and once per bug.
 */
import type { Plugin } from 'esbuild'
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import ts from 'typescript'
import { applySourceChange, listSourceChanges, getSourcePath } from './bundle.js'
import type { SourceChange, PlantedBug } from './planted.js'

interface SwitchedChange {
  /** The index in the list of bugs. */
  readonly bug: number
  readonly change: SourceChange
}

/**
 * Whether all changes of a bug are inside function bodies. Code that runs at module load cannot be
 * switched.
 */
export function isSwitchable(bug: PlantedBug): boolean {
  return listSourceChanges(bug).every((change) => {
    const tree = getSyntaxTree(getSourcePath(change))
    return findEnclosingBody(tree, tree.text, change) !== undefined
  })
}

/** Caches syntax trees by path under src, because one file often has many bugs. */
const trees = new Map<string, ts.SourceFile>()

function getSyntaxTree(path: string): ts.SourceFile {
  const tree = trees.get(path) ?? parseSource(readFileSync(join('src', path), 'utf8'))
  trees.set(path, tree)
  return tree
}

export function createSwitchPlugin(bugs: readonly PlantedBug[]): Plugin {
  const all = bugs.flatMap((planted, bug) =>
    isSwitchable(planted) ? listSourceChanges(planted).map((change) => ({ bug, change })) : [],
  )
  return {
    name: 'switches',
    setup: (bundle) => {
      for (const file of new Set(all.map(({ change }) => getSourcePath(change))))
        bundle.onLoad({ filter: new RegExp(`src/${file}$`) }, ({ path }) => {
          const changesHere = all.filter(({ change }) => getSourcePath(change) === file)
          return { contents: insertSwitches(readFileSync(path, 'utf8'), changesHere), loader: 'ts' }
        })
    },
  }
}

function insertSwitches(text: string, all: readonly SwitchedChange[]): string {
  const tree = parseSource(text)
  const bodies = new Map<ts.Node, SwitchedChange[]>()
  for (const entry of all) {
    const body = findEnclosingBody(tree, text, entry.change)
    if (body !== undefined) bodies.set(body, [...(bodies.get(body) ?? []), entry])
  }
  // Rewrite from the end of the file, so that earlier offsets stay valid.
  const rewritten = [...bodies].sort(([a], [b]) => b.pos - a.pos).reduce(withSwitch, text)
  return `import { activeBug } from '${resolve('test/simulations/swarm/active-bug.ts')}'\n${rewritten}`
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
      ? `{ if (activeBug === ${bug}) ${mutated} else ${otherwise} }`
      : `(activeBug === ${bug} ? (${mutated}) : (${otherwise}))`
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
  return ts.createSourceFile('planted.ts', text, ts.ScriptTarget.ES2023, true)
}
