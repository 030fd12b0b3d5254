/** Tests the sizes of the keyspaces by node and in total, where nodes report only some. */
import { expect, test } from '@jest/globals'
import { at } from '../../src/base/assert.ts'
import { LOAD_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { encodeLoad, hashKeyspace } from '../../src/cluster/changes/wire/load-metadata.ts'
import { listNodeSizes, sumKeyspaceSizes } from '../../src/reports/stored-sizes.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../cluster/fixture.ts'

const { record } = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
const SHOP = hashKeyspace(at(record.keyspaces, 0))
const DROPPED = 7

/** @param loads of n1, n2 and so on. Gossip does not know the other members. */
function listSizes(...loads: Uint8Array[]) {
  const members = loads.map((value, i) => ({
    name: `n${i + 1}`,
    hostId: hostIdFor(`n${i + 1}`),
    facts: [{ key: LOAD_METADATA_KEY, version: 1, value }],
  }))
  return listNodeSizes(members, record)
}

const itemized = encodeLoad(100, new Map([[SHOP, 60]]).set(DROPPED, 30))

test('the parts of each node add up to its load, and an unreported load is unknown', () => {
  expect(listSizes(itemized, encodeLoad(50))).toMatchObject([
    { name: 'n1', load: 100, keyspaces: [{ name: 'shop', bytes: 60 }], otherBytes: 40 },
    { name: 'n2', load: 50, keyspaces: [], otherBytes: 50 },
    { name: 'n3', load: null, keyspaces: [], otherBytes: null },
  ])
})

test('a sum that lacks a node is partial, and one that lacks all is unknown', () => {
  const getSize = (...loads: Uint8Array[]) => sumKeyspaceSizes(listSizes(...loads))('shop')
  expect(getSize(itemized, itemized, itemized)).toEqual({ bytes: 180 })
  expect(getSize(itemized, itemized, encodeLoad(50))).toEqual({ bytes: 120, partial: true })
  expect(getSize(itemized)).toEqual({ bytes: 60, partial: true })
  expect(getSize(encodeLoad(50), encodeLoad(50), encodeLoad(50))).toEqual({ bytes: null })
})
