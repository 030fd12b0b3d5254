/** Measures the reads of the Node.js client with each of its transports. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { bundleScript } from '../bundle.ts'

const TRANSPORTS = ['fetch', 'node:http']

/** Each round gets a new process, so that V8 has optimized for one transport, as in an application. */
export async function measureNodeClient(
  agents: readonly string[],
  rows: number,
  rounds: number,
): Promise<void> {
  const script = bundleScript('requests/read-with-client')
  for (let round = 0; round < rounds; round++)
    for (const transport of TRANSPORTS) {
      const args = [script, transport, String(rows), ...agents]
      process.stdout.write((await promisify(execFile)(process.execPath, args)).stdout)
    }
}
