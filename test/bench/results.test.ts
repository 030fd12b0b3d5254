/** Tests how the results of benchmarks are saved, read and put into a page. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fillTables } from '../../bench/publish/pages.ts'
import { PartRun } from '../../bench/publish/part-run.ts'
import { Results } from '../../bench/publish/results.ts'

const BUILD = { version: '1.0.0', commit: 'a', sourceHash: 'x' }
const PROVENANCE = { build: BUILD, node: '24.0.0', machine: 'test', date: '2020-01-01' }

let folder = ''
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-results-'))
})
afterEach(() => rmSync(folder, { recursive: true }))

function save(part: string, records: readonly object[], build = BUILD): void {
  const saved = { ...PROVENANCE, build, failures: [], records }
  writeFileSync(join(folder, `${part}.json`), JSON.stringify(saved))
}

test('results may differ in their commit, but not in the source of the product', () => {
  save('idle', [])
  save('locks', [], { ...BUILD, commit: 'b' })
  expect(new Results(folder).parts.size).toBe(2)
  save('locks', [], { ...BUILD, sourceHash: 'y' })
  expect(() => new Results(folder)).toThrow('different builds')
})

test('a table names its commit only if it is of another source than the published build', () => {
  const render = (name: string) => fillTables(`<!-- bench:${name} -->\n`, new Results(folder))
  save('idle', [])
  save('full-ring', [], { ...BUILD, commit: '0a1b2c' })
  expect(render('full-ring')).not.toContain('0a1b2c')
  save('full-ring', [], { ...BUILD, commit: '0a1b2c', sourceHash: 'y' })
  expect(render('full-ring')).toContain('0a1b2c')
  expect(render('build')).not.toContain('0a1b2c')
})

test('the check before a release names the source of outdated results', () => {
  save('idle', [], { ...BUILD, sourceHash: '0a1b2c' })
  expect(() => new Results(folder).checkSource('0a1b2c')).not.toThrow()
  expect(() => new Results(folder).checkSource('3d4e5f')).toThrow(/0a1b2c.*3d4e5f/)
})

test('records are saved even if they fit no schema and their program fails', async () => {
  const log = jest.spyOn(console, 'log').mockReturnValue()
  const run = new PartRun([join(folder, 'idle.json')], PROVENANCE, new AbortController().signal)
  await run.execute('idle', 'sh', ['-c', `echo '{"kind":"idle"}'; echo '{cut'; exit 3`])
  log.mockRestore()
  expect(new Results(folder).parts.get('idle')).toMatchObject({
    records: [{ kind: 'idle' }, { line: '{cut' }],
    failures: [expect.stringContaining('3')],
  })
})

test('an unfinished step has no time, but keeps its false downs', () => {
  const step = {
    seconds: null,
    secondsUntilCalm: null,
    cpuSeconds: 9,
    falseDowns: 7,
    hasAllRows: null,
  }
  save('operations', [{ kind: 'operations', agents: 20, steps: { join: step }, idle: null }])
  const results = new Results(folder)
  const page = fillTables('<!-- bench:operations -->\n\n| outdated |\n\nText\n', results)
  expect(page).toMatch(/join \| \*\*did not finish\*\*, 9 CPU s, \*\*7 false downs/)
  expect(page).not.toMatch(/outdated|yes/)
  expect(page).toMatch(/\|\n\nText\n$/)
  expect(fillTables(page, results)).toBe(page)
})

test('the totals of an aborted run are marked', () => {
  const step = { seconds: 1, secondsUntilCalm: 2, cpuSeconds: 9, falseDowns: 7, hasAllRows: true }
  const render = (steps: object): string => {
    save('operations', [{ kind: 'operations', agents: 20, idle: null, steps }])
    return fillTables('<!-- bench:operations -->\n\n| outdated |\n', new Results(folder))
  }
  const aborted = render({ import: step })
  expect(aborted).toContain('all steps | 7 **until the run was aborted** |')
  expect(aborted).toContain('each step | **run aborted** |')
  const complete = render({ import: step, 'power cut': step })
  expect(complete).toContain('all steps | 14 |')
  expect(complete).toContain('each step | yes |')
})
