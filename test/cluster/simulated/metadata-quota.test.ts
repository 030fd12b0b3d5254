/** Only the entries that exist count against a node's metadata quota, however many it has deleted. */
import { expect, test } from '@jest/globals'
import { World } from '../../../simulations/engine/world.ts'
import { Random } from '../../../src/base/random.ts'
import { findEvents, listMarkedDown, nth } from '../../gossip/simulated/cluster-helpers.ts'

const QUOTA_BYTES = 1024
const ENTRY_OVERHEAD_BYTES = 16

test.each([1, 2, 3])(
  'a node accepts every tag that fits beside its current ones, and keeps its lock (seed %i)',
  (seed) => {
    const world = new World({ seed, expect: 3, settings: { maxMetadataBytes: QUOTA_BYTES } })
    const hosts = world.boot(3)
    const owner = nth(hosts, 0)
    world.run(15_000)
    world.sendCommand(owner, {
      kind: 'lock.acquire',
      claims: [{ claim: 1, name: 'job', note: '' }],
    })
    world.run(2000)
    expect(findEvents(world, 'lock.granted')).toHaveLength(1)

    const random = Random.from(seed)
    /** The length of each tag's value. */
    let model = new Map<string, number>()
    let rejections = 0
    for (let step = 0; step < 200; step++) {
      const next = new Map(model)
      const isDeletion = model.size > 0 && random.int(2) === 0
      const key = isDeletion ? random.pick([...model.keys()]) : `tag.deploy-${random.int(1000)}`
      const value = isDeletion ? null : new Uint8Array(random.int(300))
      if (value === null) next.delete(key)
      else next.set(key, value.length)
      const size = [...next].reduce(
        (sum, [name, length]) => sum + ENTRY_OVERHEAD_BYTES + name.length + length,
        0,
      )
      if (size <= QUOTA_BYTES) model = next
      else rejections++
      world.sendCommand(owner, { kind: 'publish', key, value })
      world.run(random.pick([0, 1, 200]))
    }
    world.run(10_000)

    expect(findEvents(world, 'command.refused')).toHaveLength(rejections)
    for (const { node } of hosts) {
      const tags = node?.view(world.now).members.find(({ name }) => name === owner.name)?.facts
      const lengths = (tags ?? []).flatMap(({ key, value }) =>
        key.startsWith('tag.') ? [[key, value.length] as const] : [],
      )
      expect(new Map(lengths)).toEqual(model)
    }
    expect(findEvents(world, 'self.reborn').length).toBeGreaterThan(0)
    expect(findEvents(world, 'lock.lost')).toEqual([])
    expect(listMarkedDown(world)).toEqual([])
  },
)
