/** Tests that state stored by released agents opens. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openDataDirectory } from '../../../src/agent/disk/data-directory.ts'
import { readNodeManifest } from '../../../src/agent/disk/node-manifest.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { encodeRecord } from '../../../src/cluster/record/record-codec.ts'

let directory = ''

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'murmur-released-'))
})

afterEach(() => rmSync(directory, { recursive: true, force: true }))

test('a data directory of da68b56 opens, and its record encodes to the stored bytes', async () => {
  const archive = join(process.cwd(), 'test/released/data-da68b56.tgz')
  execFileSync('tar', ['xzf', archive, '-C', directory])
  const data = join(directory, '.murmur/n3/data')
  const { cluster } = assertDefined(await readNodeManifest(data), 'a node manifest')
  const opened = await openDataDirectory(data, cluster)
  await opened.database.close()
  const encoded = assertDefined(opened.restoredRing.record ?? undefined, 'a record')
  expect(encoded.record).toMatchObject({ features: 1, locks: null })
  expect(encodeRecord(encoded.record)).toEqual(encoded)
  expect(encoded.bytes[0]).toBe(3)
})
