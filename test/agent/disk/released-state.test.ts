/**
 * Tests that state stored by released agents opens and stays readable for them until the feature
 * level rises.
 */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openDataDirectory } from '../../../src/agent/disk/data-directory.js'
import { readNodeManifest, writeNodeManifest } from '../../../src/agent/disk/node-manifest.js'
import { assertDefined } from '../../../src/base/assert.js'
import { encodeRecord } from '../../../src/cluster/record/record-codec.js'
import { applyChanges } from '../../cluster/fixture.js'

let directory = ''

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'murmur-released-'))
})

afterEach(() => rmSync(directory, { recursive: true, force: true }))

test('a data directory of da68b56 opens, and new ring records keep its format', async () => {
  const archive = join(process.cwd(), 'test/released/data-da68b56.tgz')
  execFileSync('tar', ['xzf', archive, '-C', directory])
  const data = join(directory, '.murmur/n3/data')
  const { cluster } = assertDefined(await readNodeManifest(data), 'a node manifest')
  const opened = await openDataDirectory(data, cluster)
  await opened.database.close()
  const encoded = assertDefined(opened.restoredRing.record ?? undefined, 'a record')
  expect(encoded.record).toMatchObject({ features: 1, locks: null })
  expect(encodeRecord(encoded.record)).toEqual(encoded)
  const next = applyChanges(encoded, [
    { kind: 'configure', name: 'autoReplaceAfter', value: '1801' },
  ])
  expect([encoded.bytes[0], next.bytes[0]]).toEqual([3, 3])
})

test('the node manifest locks out older versions only from feature level 2', async () => {
  const manifest = { cluster: 'blue', hostId: 'x', generation: 1, keepsRows: false }
  const writeManifestAtLevel = async (features: number): Promise<unknown> => {
    await writeNodeManifest(directory, manifest, features)
    return JSON.parse(readFileSync(join(directory, 'witness.json'), 'utf8'))
  }
  expect(await writeManifestAtLevel(1)).toMatchObject({ format: 1 })
  expect(await writeManifestAtLevel(2)).toMatchObject({ format: 2 })
})
