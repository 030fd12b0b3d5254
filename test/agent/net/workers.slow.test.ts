import { expect, test } from '@jest/globals'
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

test('node:cluster workers that bind port 0 each get their own ports', async () => {
  const script = fileURLToPath(new URL('workers.ts', import.meta.url))
  const { stdout } = await promisify(execFile)(process.execPath, [script])
  const addresses = (JSON.parse(stdout) as string[]).flatMap((line) => line.split(' '))
  expect(addresses).toEqual(Array(4).fill(expect.stringMatching(/^127\.0\.0\.1:\d+$/)))
  expect(new Set(addresses).size).toBe(4)
}, 120_000)
