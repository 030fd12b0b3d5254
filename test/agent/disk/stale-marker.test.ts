/** A marker of a stale disk that cannot be read is no evidence that the disk is current. */
import { expect, test } from '@jest/globals'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { openDataDirectory } from '../../../src/agent/disk/data-directory.ts'
import { readStaleDiskMarker } from '../../../src/agent/disk/rows-directory.ts'
import { collectSelfReportedFindings } from '../../../src/reports/metadata/findings-metadata.ts'
import { until } from '../../harness/until.ts'
import { setUpAgentFixture } from '../agent-fixture.ts'

const { base, start } = setUpAgentFixture({ api: 'off', kv: true, minFreeDisk: 1, expect: 1 })
const MARKER = 'rows-are-earlier'

test('a disk without a marker is not stale', async () => {
  expect(await readStaleDiskMarker(base)).toBeUndefined()
})

// Permissions would not stop root from reading.
test.each<[string, (path: string) => void]>([
  ['empty', (path) => writeFileSync(path, '')],
  ['zeroed', (path) => writeFileSync(path, '\0\0')],
  ['a directory', (path) => mkdirSync(path)],
  ['a link to nothing', (path) => symlinkSync('missing', path)],
])('a marker that is %s counts as a loss of rows that is yet to be repaired', async (_, create) => {
  create(join(base, MARKER))
  expect(await readStaleDiskMarker(base)).toMatchObject({ isLossRecorded: false })
})

test('an unreadable marker causes a warning, and is no reason to reject --replace', async () => {
  mkdirSync(join(base, MARKER))
  const warnings: string[] = []
  const opened = await openDataDirectory(base, 'test', (text) => warnings.push(String(text)))
  await opened.database.close()
  expect(warnings).toEqual([expect.stringContaining('EISDIR')])
  expect(opened.isStale).toBe(false)
})

test('an agent with an unreadable marker starts, repairs its rows and reports a stale disk', async () => {
  const first = await start('a')
  await until(() => first.node.status(first.now()).epoch === 1)
  await first.stop('drain')
  mkdirSync(join(base, 'a', MARKER))
  const agent = await start('a')
  const listCodes = () =>
    collectSelfReportedFindings(agent.node.view(agent.now())).map(({ code }) => code)
  await until(() => listCodes().includes('rows.old-disk'))
  expect(listCodes()).toContain('rows.lost')
})
