/** Tests that the blocks of a snapshot are compressed cheaply, and stay nearly as small as gzip's. */
import { expect, test } from '@jest/globals'
import { constants, gunzipSync, gzipSync } from 'node:zlib'
import { Random } from '../../../../src/base/random.ts'
import { encodeBlock } from '../../../../src/features/kv/cli/snapshot/blocks.ts'
import { chooseCompression } from '../../../../src/features/kv/cli/snapshot/compression.ts'

const BLOCK_BYTES = 512 * 1024

type CreateValue = (random: Random) => string

const repeat = <T>(length: number, create: (index: number) => T): T[] =>
  Array.from({ length }, (_, index) => create(index))
const createNoise = (random: Random, bytes: number): string =>
  Buffer.from(repeat(bytes, () => random.int(256))).toString('base64')

const TEMPLATE = createNoise(Random.from(1), 20_000)
const WORDS = repeat(2000, (i) => TEMPLATE.slice(8 * i, 8 * i + 2 + (i % 7)).toLowerCase())

const VALUES = {
  encrypted: (random) => createNoise(random, 3000),
  counters: (random) => `${random.int(1000)}`,
  prose: (random) => repeat(150, () => WORDS[random.int(1 + random.int(WORDS.length))]).join(' '),
  orders: (random) =>
    JSON.stringify({
      id: createNoise(random, 12),
      items: repeat(random.int(8), () => ({ sku: random.int(9999), count: random.int(9) })),
    }),
  settings: (random) => repeat(60, (i) => `setting_${i}=${random.pick(['on', 'off'])}`).join(),
  logs: (random) =>
    repeat(10, () => {
      const path = random.pick(['index.html', 'api/v1/users', 'static/app.js'])
      return `10.0.0.${random.int(255)} "GET /${path} HTTP/1.1" 200 ${random.int(5000)} "Mozilla/5.0 (X11; Linux x86_64)"`
    }).join('\n'),
  flags: (random) => repeat(300, () => Number(random.int(10) === 0)).join(),
  shortTemplate: (random) => `${TEMPLATE.slice(0, 4000)}${random.int(1e9)}`,
  longTemplate: (random) => `${TEMPLATE}${random.int(1e9)}`,
} satisfies Record<string, CreateValue>

function createLines(createValue: CreateValue, bytes: number, random: Random): Buffer {
  let text = ''
  while (text.length < bytes)
    text += `${JSON.stringify(['shop', `k${random.int(1e6)}`, createValue(random)])}\n`
  return Buffer.from(text)
}

async function expectSmallBlock(lines: Buffer): Promise<void> {
  const block = await encodeBlock(lines, false)
  expect(gunzipSync(block).equals(lines)).toBe(true)
  expect(block.length / gzipSync(lines).length).toBeLessThan(1.2)
}

test.each(Object.entries(VALUES))('%s values grow by less than a fifth', async (_, createValue) => {
  await expectSmallBlock(createLines(createValue, BLOCK_BYTES, Random.from(1)))
})

test.each(Object.entries(VALUES))(
  'so do %s values after encrypted ones',
  async (name, createValue) => {
    const random = Random.from(1).fork(name)
    const firstBytes = random.int(BLOCK_BYTES)
    const first = createLines(VALUES.encrypted, firstBytes, random)
    const second = createLines(createValue, BLOCK_BYTES - firstBytes, random)
    await expectSmallBlock(Buffer.concat([first, second]))
  },
)

test.each([3000, 6000, 12_000, 22_000])(
  'so do values that hold the same %i encrypted bytes twice',
  async (bytes) => {
    const createValue: CreateValue = (random) => createNoise(random, bytes).repeat(2)
    await expectSmallBlock(createLines(createValue, 4 * BLOCK_BYTES, Random.from(1)))
  },
)

test('encrypted values are not searched for repeats, and ordinary ones only briefly', async () => {
  const choose = (createValue: CreateValue) =>
    chooseCompression(createLines(createValue, BLOCK_BYTES, Random.from(1)))
  expect(await choose(VALUES.encrypted)).toEqual({ strategy: constants.Z_HUFFMAN_ONLY })
  expect((await choose(VALUES.orders)).level).toBeLessThan(6)
})

test('a block is compressed with the chosen options', async () => {
  const lines = createLines(VALUES.orders, BLOCK_BYTES, Random.from(1))
  const chosen = gzipSync(lines, await chooseCompression(lines))
  const end = (bytes: Buffer): Buffer => bytes.subarray(-100)
  expect(end(await encodeBlock(lines, false))).toEqual(end(chosen))
})
