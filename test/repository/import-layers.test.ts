/**
 * Checks the project's import layering and the uniqueness of exported type names, and checks that
 * each layering rule detects a violation.
 */
import { expect, test } from '@jest/globals'
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { findLayerViolations, collectImports, findDuplicateTypeNames } from './import-layers.ts'

/** Deliberate violations: the file, its import, and the rules that the import breaks. */
const planted: readonly (readonly [file: string, line: string, rules: readonly string[]])[] = [
  ['src/base/up.ts', "import '../gossip/leaf.ts'", ['layer src/base']],
  ['bench/gone.ts', "import './missing.ts'", ['every import resolves']],
  ['src/gossip/aside.ts', "import '../ring/leaf.ts'", ['layer src/gossip']],
  ['src/ring/aside.ts', "import '../gossip/leaf.ts'", ['layer src/ring']],
  ['src/cluster/up.ts', "import '../agent/leaf.ts'", ['layer src/cluster']],
  ['src/cluster/locks.ts', "import '../locks/leaf.ts'", ['layer src/cluster']],
  ['src/cluster/reports.ts', "import '../reports/leaf.ts'", ['layer src/cluster']],
  ['src/locks/consensus.ts', "import '../cluster/changes/rules/leaf.ts'", ['layer src/locks']],
  ['src/cluster/feature.ts', "import '../features/kv/core/leaf.ts'", ['layer src/cluster']],
  ['src/agent/feature.ts', "await import('../features/kv/core/leaf.ts')", ['layer src/agent']],
  ['src/cli/feature.ts', "import '../features/kv/cli/leaf.ts'", ['layer src/cli']],
  ['src/features/kv/core/up.ts', "import '../../../agent/leaf.ts'", ['layer src/features/kv/core']],
  [
    'src/features/kv/core/consensus.ts',
    "import '../../../cluster/leaf.ts'",
    ['layer src/features/kv/core'],
  ],
  ['src/features/kv/core/timer.ts', "import 'node:timers'", ['the core imports no Node built-in']],
  [
    'src/features/kv/agent/cli.ts',
    "import '../cli/leaf.ts'",
    ['feature code for the agent imports no CLI code'],
  ],
  ['src/client/up.ts', "import '../agent/leaf.ts'", ['layer src/client']],
  ['src/agent/aside.ts', "import '../../simulations/leaf.ts'", ['layer src/agent']],
  ['src/agent/up.ts', "import type { X } from '../cli/leaf.ts'", ['layer src/agent']],
  ['src/gossip/wire/up.ts', "import '../detector/leaf.ts'", ['sublayer src/gossip/wire']],
  [
    'src/cluster/changes/paxos/up.ts',
    "import '../rules/leaf.ts'",
    ['sublayer src/cluster/changes/paxos'],
  ],
  ['simulations/aside.ts', "import '../src/agent/leaf.ts'", ['layer simulations']],
  ['simulations/engine/up.ts', "import '../scenarios/leaf.ts'", ['sublayer simulations/engine']],
  ['simulations/up.ts', "import './command/leaf.ts'", ['layer simulations']],
  ['simulations/command/up.ts', "import '../../src/cli/leaf.ts'", ['layer simulations/command']],
  ['src/cli/out.ts', "import '../../test/leaf.ts'", ['layer src/cli']],
  ['src/base/one.ts', "import type { X } from './two.ts'", ['import cycle']],
  ['src/base/two.ts', "import type { X } from './one.ts'", []], // the same cycle, reported once
  ['src/cluster/socket.ts', "import 'node:dgram'", ['the core imports no Node built-in']],
  ['src/gossip/package.ts', "import 'yaml'", ['the core imports no package but @noble/hashes']],
  ['src/agent/package.ts', "import 'jest'", ['the library imports no development package']],
  [
    'examples/deep.ts',
    "import '../src/base/leaf.ts'",
    ['examples import only public entry points'],
  ],
  ['src/base/unresolved.ts', "import './x.ts'", ['every import resolves']],
  [
    'src/cli/entry.ts',
    "import '../index.ts'",
    ['layer src/cli', 'internal code imports no public entry point'],
  ],
]

/** Valid imports, which expose a rule that rejects too much. */
const validImports: readonly (readonly [file: string, line: string])[] = [
  ['src/cluster/down.ts', "import '../gossip/leaf.ts'\nimport '../ring/leaf.ts'"],
  ['src/gossip/detector/down.ts', "import './leaf.ts'\nimport '../leaf.ts'"],
  ['src/agent/down.ts', "import '../base/leaf.ts'\nimport 'node:dgram'\nimport 'yaml'"],
  [
    'src/cli/down.ts',
    "import '../agent/leaf.ts'\nimport '../../simulations/leaf.ts'\nimport 'jest'",
  ],
  ['src/features/kv/core/down.ts', "import '../../../cluster/record/leaf.ts'"],
  ['src/features/kv/cli/down.ts', "import '../../../cli/leaf.ts'\nimport '../core/leaf.ts'"],
  ['simulations/command/inside.ts', "import '../leaf.ts'\nimport '../../src/cli/layout/leaf.ts'"],
  ['simulations/inside.ts', "import '../src/features/kv/core/leaf.ts'"],
  ['examples/valid.ts', "import '../src/index.ts'"],
]

/** Files without imports, as targets for the imports above. */
const leaves = [
  'base',
  'gossip',
  'ring',
  'cluster',
  'locks',
  'reports',
  'agent',
  'cli',
  'features/kv/core',
  'features/kv/cli',
]
  .map((folder) => `src/${folder}/leaf.ts`)
  .concat('src/gossip/detector/leaf.ts', 'src/cluster/record/leaf.ts')
  .concat('src/cluster/changes/rules/leaf.ts')
  .concat('src/index.ts', 'src/cli/layout/leaf.ts', 'test/leaf.ts')
  .concat('simulations/leaf.ts', 'simulations/scenarios/leaf.ts', 'simulations/command/leaf.ts')
  .map((file) => [file, 'export type X = number'] as const)

const packages: readonly (readonly [file: string, text: string])[] = [
  ['package.json', '{ "name": "layers", "devDependencies": { "jest": "30" } }'],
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
  using folder = mkdtempDisposableSync(join(tmpdir(), 'murmur-layers-'))
  writeFixtureProject(folder.path)
  const violations = findLayerViolations(collectImports(folder.path)).map((violation) =>
    violation.replace(/ -> .*/, ''),
  )
  const expected = planted.flatMap(([file, , rules]) => rules.map((rule) => `${rule}: ${file}`))
  expect(violations.sort()).toEqual(expected.sort())
  const filesWithTypeX = leaves
    .map(([file]) => file)
    .filter((file) => /^(src|simulations)/.test(file))
  expect(findDuplicateTypeNames(folder.path)).toEqual([`X: ${filesWithTypeX.sort().join(', ')}`])
})

test('no two files export a type with the same name', () => {
  expect(findDuplicateTypeNames('.')).toEqual([])
})
