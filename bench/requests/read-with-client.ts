/**
 * Reads the rows of the keyspace `bench` with the Node.js client, and prints what that costs.
 * `node-client.ts` runs it with the arguments TRANSPORT ROWS AGENT...
 */
import { randomInt } from 'node:crypto'
import * as v from 'valibot'
import { Client } from '../../src/client/index.ts'
import { printRecord, RECORDS } from '../publish/records.ts'

const CONCURRENT_READS = 16
const READS = 10_000
/** A prime, as in the Go client, so that every row is read before any is repeated. */
const ROW_STRIDE = 7919

const [transportName, rowCount, ...agents] = process.argv.slice(2)
const transport = v.parse(RECORDS['client-reads'].entries.transport, transportName)
const rows = Number(rowCount)
const client = new Client({ agents, transport })
let row = randomInt(rows)

async function readRows(): Promise<void> {
  let remaining = READS
  const readInTurn = async (): Promise<void> => {
    while (remaining-- > 0) {
      row = (row + ROW_STRIDE) % rows
      const { found, key } = await client.get('bench', `row${row}`)
      if (!found) throw new Error(`${key} is missing`)
    }
  }
  await Promise.all(Array.from({ length: CONCURRENT_READS }, readInTurn))
}

// The first reads only warm up.
await readRows()
const startedAt = performance.now()
const usageBefore = process.cpuUsage()
await readRows()
const { user, system } = process.cpuUsage(usageBefore)
printRecord('client-reads', {
  transport,
  perSecond: (1000 * READS) / (performance.now() - startedAt),
  cpuMicros: (user + system) / READS,
})
