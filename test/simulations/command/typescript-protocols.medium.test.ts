/** Protocols in TypeScript, through the built command: Jest would transform them itself. */
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { afterAll, expect, test } from '@jest/globals'
import { readProtocolSources } from '../../../simulations/command/sweep/protocol-sources.ts'

const COMMAND = fileURLToPath(new URL('../../../dist/murmur.js', import.meta.url))
const folder = mkdtempSync(join(tmpdir(), 'murmur-typescript-'))
afterAll(() => rmSync(folder, { recursive: true }))

const START =
  'export const start = (_: unknown) => ({ wakeAt: Infinity, wake: () => [], receive: () => [] })'
writeFileSync(join(folder, 'view.ts'), 'export type View = string[]\nexport default 1')
mkdirSync(join(folder, 'old'))
writeFileSync(join(folder, 'old', 'package.json'), '{ "type": "commonjs" }')

function simulate(file: string, head: string) {
  writeFileSync(join(folder, file), `${head}\n${START}`)
  const args = `simulate bootstrap --nodes 2 --json --protocols ./${file}`.split(' ')
  return spawnSync(process.execPath, [COMMAND, ...args], { cwd: folder, encoding: 'utf8' })
}

test.each(['mine.ts', 'old/mine.mts'])('%s runs under its name', (file) => {
  const { stdout } = simulate(
    file,
    "import type { SimulatedNode } from 'murmuration-cluster/simulate'",
  )
  expect(JSON.parse(stdout)).toMatchObject({ groups: [{ protocol: 'mine', runs: 1 }] })
})

test.each([
  ['enum.ts', 'enum Kind { Join }', 'erasableSyntaxOnly'],
  ['types.ts', "import { View } from './view.ts'", 'import type'],
  ['bare.ts', "import one from './view'", './view.ts'],
  ['old/mine.ts', '', '.mts'],
])('the failure of %s names the remedy', (file, head, remedy) => {
  const { status, stderr } = simulate(file, head)
  expect([status, stderr]).toEqual([2, expect.stringContaining(remedy)])
})

test.each([
  ['syntax.ts', 'export const size = (1 + ;'],
  ['syntax.mjs', 'export const size = (1 + ;'],
  ['kinds.ts', 'enum Kind { Join }'],
  ['loading.mjs', "export const size = JSON.parse('{')"],
  ['round.mjs', 'export const roundMs = () => missing'],
  ['pick.mjs', 'export const start = (node) => node.random.pick([])'],
  ['native.mjs', "export const start = () => new URL('')"],
])('an error in line 3 of the imported %s names that place', (file, code) => {
  writeFileSync(join(folder, file), `\n\n${code}\n`)
  const start = code.includes('start') ? '' : START.replace(': unknown', '')
  writeFileSync(join(folder, 'outer.mjs'), `export * from './${file}'\n${start}`)
  const args = 'simulate bootstrap --nodes 2 --protocols ./outer.mjs'.split(' ')
  const { stderr } = spawnSync(process.execPath, [COMMAND, ...args], {
    cwd: folder,
    encoding: 'utf8',
  })
  expect(stderr).toContain(`${file}:3`)
})

test.each([
  ["import type { A,\n B } from 'package'", 1],
  ["import type A from 'package'\nimport type * as B from 'package'", 1],
  ["export type { A } from 'package'\nexport type * from 'package'", 1],
  ["import type { A } from 'package'; import one from './view.ts'", 2],
  ["import { type View } from './view.ts'", 2],
  ["import type from './view.ts'", 2],
  ["import type, { type View } from './view.ts'", 2],
  ["import { type A } from 'package'", undefined],
])('the saved runs of a protocol with %j depend on %s files', (code, count) => {
  writeFileSync(join(folder, 'sources.ts'), code)
  const sources = readProtocolSources(pathToFileURL(join(folder, 'sources.ts')).href)
  expect(sources.kind === 'complete' ? sources.texts.length : undefined).toBe(count)
})
