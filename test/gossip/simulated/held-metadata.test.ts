/** Tests the informing updates that a member holds while their budget is exhausted. */
import { expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { encodeLoad } from '../../../src/cluster/changes/wire/load-metadata.ts'
import { findMetadataEntry } from '../../../src/gossip/wire/metadata-set.ts'
import { createFinding } from '../../../src/reports/finding.ts'
import { encodeFindings } from '../../../src/reports/metadata/findings-metadata.ts'
import { nth } from './cluster-helpers.ts'

test('a held report does not overwrite a critical finding that was published after it (seed 1)', () => {
  const world = new World({ seed: 1 })
  world.settle(Array.from({ length: 12 }, (_, i) => world.add(`n${i + 1}`)))
  const owner = nth(world.hosts, 0)
  const publish = (key: string, value: Uint8Array | null) =>
    world.sendCommand(owner, { kind: 'publish', key, value })
  const readFindings = ({ node }: VirtualHost) =>
    findMetadataEntry(node?.table.metadata(node.table.indexOfHost(owner.hostId)) ?? [], 'findings')
      ?.value

  for (let load = 0; load < 20; load++) publish('load', encodeLoad(load))
  const stalled = createFinding('node.stalled', { pauses: 3, longestMs: 2000 })
  publish('findings', encodeFindings([stalled]))
  expect(readFindings(owner)).toBeUndefined()

  const critical = encodeFindings([createFinding('disk.failing', { error: 'EIO' })])
  publish('findings', critical)
  world.run(20_000)
  expect(world.hosts.map(readFindings)).toEqual(world.hosts.map(() => critical))
})
