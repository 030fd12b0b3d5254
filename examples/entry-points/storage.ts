/** Writes a batch to the LevelDB engine, reopens it, and scans a key range. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { LevelStorage } from 'murmuration-cluster/storage'

const directory = await mkdtemp(join(tmpdir(), 'murmur-storage-'))

const writer = await LevelStorage.open(directory)
await writer.write([
  { key: Buffer.from('fruit/apple'), value: Buffer.from('green') },
  { key: Buffer.from('fruit/cherry'), value: Buffer.from('red') },
  { key: Buffer.from('tree/oak'), value: Buffer.from('tall') },
])
await writer.close()

const reader = await LevelStorage.open(directory)
const decoder = new TextDecoder()
for await (const batch of reader.scan({ from: Buffer.from('fruit/'), to: Buffer.from('g') }))
  for (const { key, value } of batch)
    console.log(`${decoder.decode(key)} = ${decoder.decode(value)}`)
await reader.close()

await rm(directory, { recursive: true })
