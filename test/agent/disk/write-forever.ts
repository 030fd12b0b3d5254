/**
 * A child process that writes generations until it is killed, and prints each one once it is
 * durable.
 */
import { openDataDirectory } from '../../../src/agent/disk/data-directory.ts'
import { StateStore } from '../../../src/agent/disk/state-store.ts'
import { writeNodeManifest } from '../../../src/agent/disk/node-manifest.ts'
import {
  GOSSIP_STORAGE_KEYS,
  encodeNodeHeader,
  encodeStoredNumber,
} from '../../../src/gossip/table/persisted-state.ts'

export async function writeForever(directory: string, hostId: string): Promise<void> {
  const { database, restored } = await openDataDirectory(directory, 'blue')
  let generation = restored?.generation ?? 0
  const store = new StateStore(database, (writeId, ok) => {
    if (ok && writeId > 0) process.stdout.write(`${writeId}\n`)
  })
  store.persist(0, GOSSIP_STORAGE_KEYS.node, encodeNodeHeader('blue', hostId))
  for (;;) {
    generation++
    store.persist(generation, GOSSIP_STORAGE_KEYS.generation, encodeStoredNumber(generation))
    store.persist(0, `x/${generation % 50}`, Buffer.alloc((generation * 37) % 5000, generation))
    await store.flush()
    if (generation % 10 === 0)
      await writeNodeManifest(directory, { cluster: 'blue', hostId, generation, keepsRows: false })
  }
}
