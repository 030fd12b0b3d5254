/** The manifest tells the previous release whether it can read the data directory. */
import { expect, test } from '@jest/globals'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { checkOwner } from '../../../src/agent/disk/data-directory.ts'
import { ManifestWriter } from '../../../src/agent/disk/manifest-writer.ts'
import { readNodeManifest } from '../../../src/agent/disk/node-manifest.ts'
import { silentLog } from '../../../src/agent/events/log.ts'
import { machineClock } from '../../../src/agent/system/clock.ts'
import { Scope } from '../../../src/agent/system/scope.ts'
import { FEATURE_LEVELS } from '../../../src/cluster/record/features.ts'
import { encodeRecord } from '../../../src/cluster/record/record-codec.ts'
import { createIdentity } from '../../../src/gossip/identity.ts'
import { bootstrapRing } from '../../cluster/fixture.ts'

const IDENTITY = createIdentity({
  hostId: '01234567-89ab-4cde-8f01-23456789abcd',
  generation: 1,
  address: '10.0.0.9:7946',
  name: 'n9',
  dc: 'dc1',
  rack: 'rack1',
  tokenCount: 16,
  tokenDigest: 0,
})

// 0.14.0 refuses a format above 2 as newer. Otherwise it takes a record with drops for corruption.
test.each([
  { features: undefined, format: 2 },
  { features: FEATURE_LEVELS.pastDrops - 1, format: 2 },
  { features: FEATURE_LEVELS.pastDrops, format: 3 },
])('at feature level $features, the format is $format', async ({ features, format }) => {
  const dataDir = await mkdtemp(join(tmpdir(), 'murmur-manifest-'))
  try {
    const configuration = configurationOf({ dataDir })
    const record =
      features === undefined ? undefined : encodeRecord({ ...bootstrapRing('n1').record, features })
    const node = { record, getLastKnownAddress: () => '10.0.0.1:7946' }
    const scope = new Scope(machineClock, () => undefined)
    new ManifestWriter({ configuration, node, log: silentLog, scope, flags: {} }).update(IDENTITY)
    await scope.close()
    const manifest = await readNodeManifest(dataDir)
    expect(manifest?.format).toBe(format)
    expect(() => checkOwner(manifest, dataDir, configuration.cluster)).not.toThrow()
  } finally {
    await rm(dataDir, { recursive: true, force: true })
  }
})
