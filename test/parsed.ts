/**
 * Helpers for inspecting TypeScript syntax trees. They are in a separate module because loading the
 * compiler takes over a second.
 */
import ts from 'typescript'
import type { Source } from './sources.js'

export interface ParsedSource extends Source {
  readonly tree: ts.SourceFile
}

export function parse({ path, text }: Source): ParsedSource {
  return { path, text, tree: ts.createSourceFile(path, text, ts.ScriptTarget.ES2023, true) }
}

/** Returns all syntax nodes that satisfy the type guard. */
export function findNodes<T extends ts.Node>(
  source: ParsedSource,
  test: (node: ts.Node) => node is T,
): T[] {
  const found: T[] = []
  const visit = (node: ts.Node): void => {
    if (test(node)) found.push(node)
    ts.forEachChild(node, visit)
  }
  visit(source.tree)
  return found
}

/** Formats a node's start position as `path:line`. */
export function formatLocation({ path, tree }: ParsedSource, node: ts.Node): string {
  return `${path}:${tree.getLineAndCharacterOfPosition(node.getStart(tree)).line + 1}`
}

/** Returns a comment's text without comment markers and with whitespace collapsed. */
export function extractCommentText(source: ParsedSource, range: ts.CommentRange): string {
  return source.text
    .slice(range.pos, range.end)
    .replace(/^\/\*+|\*+\/$|^\/\/+/g, '')
    .replace(/^\s*\*+ ?/gm, '')
    .replace(/\s+/g, ' ')
    .trim()
}
