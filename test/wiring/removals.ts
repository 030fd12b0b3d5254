/** Finds what can be removed from a source file, and makes each removal switchable at run time. */
import ts from 'typescript'

/** A statement without nested statements, or the expression that is an arrow function's body. */
export interface Removal {
  readonly file: string
  readonly line: number
  readonly start: number
  readonly end: number
  readonly isExpression: boolean
}

/**
 * Lists the removals inside functions. Declarations, `super` calls and `break` are left out, because
 * the type check fails without any of them.
 */
export function listRemovals(file: string, text: string): Removal[] {
  const source = ts.createSourceFile(file, text, ts.ScriptTarget.Latest, true)
  const removals: Removal[] = []
  const add = (node: ts.Node, isExpression: boolean): void => {
    const start = node.getStart()
    const line = source.getLineAndCharacterOfPosition(start).line + 1
    removals.push({ file, line, start, end: node.end, isExpression })
  }
  const visit = (node: ts.Node): void => {
    if (isRemovableStatement(node) && ts.findAncestor(node, ts.isFunctionLike)) add(node, false)
    if (ts.isArrowFunction(node) && !ts.isBlock(node.body) && node.body.getText() !== 'undefined')
      add(node.body, true)
    ts.forEachChild(node, visit)
  }
  visit(source)
  return removals
}

function isRemovableStatement(node: ts.Node): boolean {
  if (ts.isExpressionStatement(node)) return !node.getText().startsWith('super(')
  return ts.isReturnStatement(node) || ts.isThrowStatement(node) || ts.isContinueStatement(node)
}

export function applyRemoval(text: string, { start, end, isExpression }: Removal): string {
  return `${text.slice(0, start)}${isExpression ? 'undefined' : '{}'}${text.slice(end)}`
}

/**
 * Guards each removal in a file with `isRemoved(index)`, so that one bundle serves for all.
 * @param removals those of all files
 */
export function addSwitches(file: string, text: string, removals: readonly Removal[]): string {
  const insertions = removals.flatMap(({ start, end, isExpression, ...each }, index) => {
    if (each.file !== file) return []
    const [before, after] = isExpression
      ? [`(isRemoved(${index}) ? undefined : `, ')']
      : [`{ if (!isRemoved(${index})) `, ' }']
    // If two end at the same place, the inner one closes first.
    return [
      { at: start, order: index, code: before },
      { at: end, order: -index, code: after },
    ]
  })
  return insertions
    .sort((a, b) => b.at - a.at || b.order - a.order)
    .reduce((result, { at, code }) => result.slice(0, at) + code + result.slice(at), text)
}
