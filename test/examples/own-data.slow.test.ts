/** Runs the demonstration of the example store unchanged, which exits with 1 if the new node lacks a row. */
import { expect, test } from '@jest/globals'
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { bundleTestProgram } from '../harness/bundled.ts'
import { freeBasePort } from '../harness/ports.ts'

test('own-data.ts streams every row to the replacement of a node', async () => {
  const program = fileURLToPath(await bundleTestProgram('examples/own-data.ts'))
  const env = { ...process.env, STORE_PORT: String(await freeBasePort()) }
  await expect(promisify(execFile)(process.execPath, [program], { env })).resolves.toBeDefined()
})
