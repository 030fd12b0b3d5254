/** No message leads its reader to a stop that reserves nothing. */
import { expect, test } from '@jest/globals'
import ts from 'typescript'
import { renderFindings } from '../../book/workshop/finding-reference.ts'
import { readSources, type Source } from '../harness/sources.ts'

const STOP_CHECK = /drain\b[^`.\n]*--check/

/** Returns the strings that are more than a key, and the calls that name a command or a setting. */
function listTexts({ path, text }: Source): string[] {
  const file = ts.createSourceFile(path, text, ts.ScriptTarget.Latest)
  const texts: string[] = []
  const visit = (node: ts.Node): void => {
    if (ts.isStringLiteral(node) || ts.isTemplateLiteralToken(node)) {
      if (!/^[a-z]\w*$/.test(node.text)) texts.push(node.text)
    } else if (ts.isCallExpression(node) || ts.isArrayLiteralExpression(node)) {
      const code = node.getText(file)
      if (/^((setting|command|remoteCommand)\(|\[\s*'murmur')/.test(code)) texts.push(code)
    }
    ts.forEachChild(node, visit)
  }
  visit(file)
  return texts
}

const SOURCES = readSources('src')

function findTexts(pattern: RegExp): Source[] {
  return [
    ...SOURCES.filter(({ text }) => pattern.test(text)).flatMap((source) =>
      listTexts(source).map((text) => ({ path: source.path, text })),
    ),
    ...renderFindings().map((text) => ({ path: 'docs/runbook.md', text })),
  ].filter(({ text }) => pattern.test(text))
}

test('only the declaration of its route names drain --check', () => {
  expect(findTexts(STOP_CHECK).map(({ path }) => path)).toEqual(['src/client/api/routes.ts'])
})
