/**
 * Checks the listings, which are included from the source. An anchor must exist exactly once and
 * enclose whole declarations. mdBook silently prints nothing for a missing anchor.
 */
import { posix } from 'node:path'
import ts from 'typescript'
import { breach, chapters, fences, resolveFrom, type Book, type Breach, type Rule } from './book.ts'

const INCLUDE = /\{\{\s*#(\w+)\s+([^}\s]+)\s*\}\}/g

export const includeRule: Rule = {
  name: 'every include names an anchor that is whole, once there and not empty',
  check: (book) =>
    chapters(book).flatMap(([page, text]) =>
      [...text.matchAll(INCLUDE)].flatMap((match) => {
        const problem = wrong(book, page, match[1] ?? '', match[2] ?? '')
        return problem === undefined ? [] : [breach(page, text, match.index, problem)]
      }),
    ),
}

function wrong(book: Book, page: string, verb: string, target: string): string | undefined {
  if (verb !== 'include') return `#${verb} is not used here`
  const [path = '', ...rest] = target.split(':')
  const place = resolveFrom(page, path)
  if (!place.startsWith('../')) {
    if (rest.length > 0) return `${target}: outputs and figures are shown whole`
    const part = book.parts.get(place)
    return part === undefined || part.trim() === '' ? `${target}: nothing is there` : undefined
  }
  const source = posix.join('book/src', place)
  const text = book.file(source)
  if (text === undefined) return `${target}: no such file`
  const [name = ''] = rest
  if (rest.length !== 1 || !/^[a-z][a-z0-9-]*$/.test(name)) return `${target}: name one anchor`
  return anchorProblem(source, text, name)
}

/** Describes the problem with an anchor, or returns undefined if it is valid. */
export function anchorProblem(path: string, text: string, name: string): string | undefined {
  const starts = marks(text, `ANCHOR: ${name}`)
  const ends = marks(text, `ANCHOR_END: ${name}`)
  if (starts.length === 0) return `${path}: no anchor ${name}`
  if (starts.length > 1 || ends.length > 1) return `${path}: anchor ${name} is there twice`
  const from = starts[0]?.after ?? 0
  const to = ends[0]?.before ?? -1
  if (to < 0) return `${path}: anchor ${name} has no end`
  if (to < from) return `${path}: anchor ${name} ends before it begins`
  const shown = text.slice(from, to).replace(/^.*ANCHOR(_END)?: .*$/gm, '')
  if (shown.trim() === '') return `${path}: anchor ${name} holds nothing`
  return path.endsWith('.ts') && !isWhole(path, text, from, to)
    ? `${path}: anchor ${name} cuts through a declaration`
    : undefined
}

function marks(text: string, mark: string): { before: number; after: number }[] {
  const line = new RegExp(`^.*\\b${mark}[^\\S\\n]*$\\n?`, 'gm')
  return [...text.matchAll(line)].map((match) => ({
    before: match.index,
    after: match.index + match[0].length,
  }))
}

/** Whether the region contains at least one declaration, and cuts through none. */
function isWhole(path: string, text: string, from: number, to: number): boolean {
  const tree = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true)
  return holdsWhole(tree.statements, tree, from, to)
}

function holdsWhole(
  list: readonly ts.Node[],
  tree: ts.SourceFile,
  from: number,
  to: number,
): boolean {
  let inside = 0
  for (const node of list) {
    const documented = node.getStart(tree, true)
    const end = node.getEnd()
    // A file's header comment does not belong to its first declaration.
    const start = documented < from ? node.getStart(tree) : documented
    if (end <= from || start >= to) continue
    if (start >= from && end <= to) inside++
    else if (ts.isClassDeclaration(node) && start < from && end > to) {
      return holdsWhole(node.members, tree, from, to)
    } else return false
  }
  return inside > 0
}

export const listingRule: Rule = {
  name: 'TypeScript is shown by an include and nothing else',
  check: (book) =>
    chapters(book).flatMap(([page, text]) =>
      fences(text).flatMap(({ kind, body, index }): Breach[] => {
        const pasted = /^(ts|typescript|js|javascript)\b/.test(kind) && !isOneInclude(body)
        return pasted ? [breach(page, text, index, 'a listing that is not included')] : []
      }),
    ),
}

export function isOneInclude(body: string): boolean {
  return /^\{\{#include [^}]+\}\}\s*$/.test(body)
}
