/** The course refuses the imports of a reader that Node cannot load, and no others. */
import { expect, test } from '@jest/globals'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { findBadImports } from '../../book/course/sources.ts'

function findIn(source: string): string[] {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'murmur-imports-'))
  writeFileSync(join(folder.path, 'helper.js'), '')
  writeFileSync(join(folder.path, 'swim.ts'), source)
  return findBadImports(folder.path)
}

test.each([
  ["import { Ring } from './ring.js'", 1],
  ["import { Ring } from './ring'", 1],
  ['import {\r\n  Ring,\r\n} from "./ring.js";\r\n', 3],
  ["export * from './ring'", 1],
  ["import './ring.js'", 1],
  ["/* a\n b */\nimport { type Ring } from './ring.js'", 3],
  ["import type { Ring } from './ring'", 1],
  ["const { Ring } = await import('./ring.js')", 1],
  ["import { Ring } from\n  './ring.js'", 2],
  ["const glob = 'a /*'\nimport './ring.js'\n/* b */", 2],
])('%j is refused, with its line and the right path', (source, line) => {
  const found = findIn(source)
  expect(found).toHaveLength(1)
  expect(found[0]).toContain(`mine/swim.ts:${line}:`)
  expect(found[0]).toContain("'./ring.ts'")
})

test.each([
  "import { Ring } from './ring.ts' // not from './ring'",
  "// import { Ring } from './ring.js'",
  "import type {\n  Ring,\n} from './ring.js'",
  "import * as v from 'valibot'",
  "import { help } from './helper.js'",
  "const bytes = Buffer.from('./log')",
  `const text = "copied from './data'"`,
  "run();// import './ring.js'",
  "let ring: import('./ring.js').Ring",
])('%j is accepted', (source) => {
  expect(findIn(source)).toEqual([])
})

test.each([
  ['./util/', './util/index.ts'],
  ['./gone.json', './gone.json'],
])('the remedy for %s names no impossible file', (path, named) => {
  const [found] = findIn(`import '${path}'`)
  expect(found).toContain(`'${named}'`)
  expect(found).not.toContain(`${path}.ts`)
})

test.each(['skeleton', 'solution', 'start'])(
  "the book's own files in %s are accepted",
  (folder) => {
    expect(findBadImports(`book/course/${folder}`)).toEqual([])
  },
)
