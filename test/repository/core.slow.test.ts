/**
 * Checks that the core compiles without Node or browser APIs, and that code using such APIs fails
 * to compile there. One compiler run checks both, by adding deliberately invalid files to the core.
 */
import { beforeAll, describe, expect, test } from '@jest/globals'
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'

const VIOLATIONS: Record<string, string> = {
  'a timer': 'setTimeout(() => 0, 1)',
  'a socket': "import dgram from 'node:dgram'\nexport const socket = dgram.createSocket('udp4')",
  'a bare builtin': "import { readFileSync } from 'fs'\nexport const text = readFileSync('x')",
  'the process': 'export const arguments_ = process.argv',
  'a buffer': "export const bytes = Buffer.from('x')",
  'a clock': 'export const now = performance.now()',
  'the console': "console.log('x')",
  'a request': "export const answer = fetch('http://localhost')",
  entropy: 'export const id = crypto.randomUUID()',
  'text encoding': "export const bytes = new TextEncoder().encode('x')",
}

const pureCode = 'export const sum = (a: number, b: number): number => Math.max(a, b)'

const COMPILER = 'node_modules/typescript-native/bin/tsc'
const CORE_LAYERS = [
  ...['base', 'gossip', 'ring', 'cluster', 'locks', 'reports', 'stops', 'node'],
  'features/kv/core',
]
const CACHE = 'node_modules/.cache/murmuration'

/**
 * Compiles the core together with the given extra files.
 * @returns the compiler's diagnostics and the list of files it read
 */
function compileCoreWith(texts: Readonly<Record<string, string>>): Promise<string> {
  mkdirSync(CACHE, { recursive: true })
  const folder = mkdtempSync(join(CACHE, 'core-'))
  const files = Object.entries(texts).map(([name, text]) => {
    writeFileSync(join(folder, `${name}.mts`), text)
    return `${name}.mts`
  })
  const project = join(folder, 'tsconfig.json')
  const include = CORE_LAYERS.map((layer) => resolve('src', layer, '**/*.ts'))
  writeFileSync(project, JSON.stringify({ extends: resolve('tsconfig.core.json'), files, include }))
  const args = [COMPILER, '-p', project, '--incremental', 'false', '--pretty', 'false']
  return new Promise((done) => {
    execFile(process.execPath, [...args, '--listFiles'], { maxBuffer: 2 ** 24 }, (_, output) => {
      rmSync(folder, { recursive: true })
      done(output)
    })
  })
}

describe('the core', () => {
  let lines: readonly string[] = []

  beforeAll(async () => {
    lines = (await compileCoreWith({ ...VIOLATIONS, pureCode })).split('\n')
  })

  const listErrors = (name: string): string[] =>
    lines.filter((line) => line.includes(`${name}.mts(`) && line.includes('error TS'))

  test('includes files from every core layer', () => {
    for (const layer of CORE_LAYERS)
      expect(lines.filter((line) => line.includes(`/src/${layer}/`)).length).toBeGreaterThan(0)
  })

  test('compiles, and accepts pure computation', () => {
    const names = Object.keys(VIOLATIONS).map((name) => `${name}.mts(`)
    const errorLines = lines.filter((line) => line.includes('error TS'))
    expect(errorLines.filter((line) => !names.some((name) => line.includes(name)))).toEqual([])
  })

  test.each(Object.keys(VIOLATIONS))('rejects code that uses %s', (name) => {
    expect(listErrors(name).join('\n')).toMatch(/Cannot find (name|module)/)
  })
})
