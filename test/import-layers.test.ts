/**
 * Checks the project's import layering and the uniqueness of exported type names, and checks that
 * each layering rule detects a violation.
 */
import { expect, test } from '@jest/globals'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { findLayerViolations, collectImports, findDuplicateTypeNames } from './import-layers.js'

/** Deliberate violations: the file, its import, and the rules that the import breaks. */
const planted: readonly (readonly [file: string, line: string, breaks: readonly string[]])[] = [
  ['src/base/up.ts', "import '../gossip/leaf.js'", ['floor of src/base']],
  ['src/gossip/aside.ts', "import '../ring/leaf.js'", ['floor of src/gossip']],
  ['src/ring/aside.ts', "import '../gossip/leaf.js'", ['floor of src/ring']],
  ['src/cluster/up.ts', "import '../agent/leaf.js'", ['floor of src/cluster']],
  ['src/cluster/rows.ts', "import '../rows/leaf.js'", ['floor of src/cluster']],
  ['src/features/kv/core/up.ts', "import '../agent/leaf.js'", ['floor of src/features/kv/core']],
  [
    'src/features/kv/core/deep.ts',
    "import '../cluster/leaf.js'",
    ['floor of src/features/kv/core'],
  ],
  ['src/features/kv/core/timer.ts', "import 'node:timers'", ['no operating system in the core']],
  ['src/agent/deep.ts', "import '../rows/store/leaf.js'", ['door of src/features/kv/core']],
  ['src/client/up.ts', "import '../agent/leaf.js'", ['floor of src/client']],
  ['src/agent/aside.ts', "import '../../simulations/leaf.js'", ['floor of src/agent']],
  ['src/agent/up.ts', "import type { X } from '../cli/leaf.js'", ['floor of src/agent']],
  ['src/agent/late.ts', "await import('../cli/leaf.js')", ['floor of src/agent']],
  ['src/gossip/wire/up.ts', "import '../detector/leaf.js'", ['room src/gossip/wire']],
  ['simulations/aside.ts', "import '../src/agent/leaf.js'", ['floor of simulations']],
  ['simulations/up.ts', "import './laboratory/leaf.js'", ['floor of simulations']],
  [
    'simulations/laboratory/up.ts',
    "import '../../src/cli/leaf.js'",
    ['floor of simulations/laboratory'],
  ],
  ['src/cli/out.ts', "import '../../test/leaf.js'", ['floor of src/cli']],
  ['src/base/one.ts', "import type { X } from './two.js'", ['no circle']],
  ['src/base/two.ts', "import type { X } from './one.js'", []], // the same cycle, reported once
  ['src/cluster/socket.ts', "import 'node:dgram'", ['no operating system in the core']],
  ['src/gossip/package.ts', "import 'yaml'", ['one package in the core']],
  ['src/agent/package.ts', "import 'jest'", ['no development package at run time']],
  ['examples/deep.ts', "import '../src/base/leaf.js'", ['examples use the public face']],
  ['src/base/lost.ts', "import './x.js'", ['every import leads somewhere']],
  [
    'src/cli/face.ts',
    "import '../index.js'",
    ['floor of src/cli', 'nothing imports the public face from inside'],
  ],
]

/** Valid imports, which expose a rule that rejects too much. */
const validImports: readonly (readonly [file: string, line: string])[] = [
  ['src/cluster/down.ts', "import '../gossip/leaf.js'\nimport '../ring/leaf.js'"],
  ['src/gossip/detector/down.ts', "import './leaf.js'\nimport '../leaf.js'"],
  ['src/agent/down.ts', "import '../base/leaf.js'\nimport 'node:dgram'\nimport 'yaml'"],
  [
    'src/cli/down.ts',
    "import '../agent/leaf.js'\nimport '../../simulations/leaf.js'\nimport 'jest'",
  ],
  ['src/features/kv/core/down.ts', "import '../cluster/record/leaf.js'\nimport './store/leaf.js'"],
  ['src/agent/door.ts', "import '../rows/leaf.js'"],
  [
    'simulations/laboratory/inside.ts',
    "import '../leaf.js'\nimport '../../src/cli/layout/leaf.js'",
  ],
  ['simulations/inside.ts', "import '../src/features/kv/core/store/leaf.js'"],
  ['examples/right.ts', "import '../src/index.js'"],
]

const leaves = ['base', 'gossip', 'ring', 'cluster', 'rows', 'agent', 'cli']
  .map((folder) => `src/${folder}/leaf.ts`)
  .concat(
    'src/gossip/detector/leaf.ts',
    'src/cluster/record/leaf.ts',
    'src/features/kv/core/store/leaf.ts',
  )
  .concat('src/index.ts', 'src/cli/layout/leaf.ts', 'test/leaf.ts')
  .concat('simulations/leaf.ts', 'simulations/laboratory/leaf.ts')
  .map((file) => [file, 'export type X = number'] as const)

const packages: readonly (readonly [file: string, text: string])[] = [
  ['package.json', '{ "name": "floors", "devDependencies": { "jest": "30" } }'],
  ...['yaml', 'jest'].flatMap((name) => [
    [`node_modules/${name}/package.json`, `{ "name": "${name}", "main": "main.js" }`] as const,
    [`node_modules/${name}/main.js`, ''] as const,
  ]),
]

function writeFixtureProject(folder: string): void {
  for (const [file, text] of [...planted, ...validImports, ...leaves, ...packages]) {
    mkdirSync(dirname(join(folder, file)), { recursive: true })
    writeFileSync(join(folder, file), `${text}\n`)
  }
}

test('every import stays within its layer or points to a lower one', () => {
  const imports = collectImports('.')
  expect(imports.length).toBeGreaterThan(1000)
  expect(findLayerViolations(imports)).toEqual([])
})

test('every rule detects its planted violation and nothing else', () => {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-floors-'))
  try {
    writeFixtureProject(folder)
    const found = findLayerViolations(collectImports(folder)).map((breach) =>
      breach.replace(/ -> .*/, ''),
    )
    const expected = planted.flatMap(([file, , breaks]) => breaks.map((rule) => `${rule}: ${file}`))
    expect(found.sort()).toEqual(expected.sort())
    const same = leaves.map(([file]) => file).filter((file) => /^(src|simulations)/.test(file))
    expect(findDuplicateTypeNames(folder)).toEqual([`X: ${same.sort().join(', ')}`])
  } finally {
    rmSync(folder, { recursive: true })
  }
})

test('no two files export a type with the same name', () => {
  expect(findDuplicateTypeNames('.')).toEqual([])
})
