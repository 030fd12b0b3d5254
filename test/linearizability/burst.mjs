/**
 * Runs concurrent operations through the Node client, which merges the writes into one request.
 * Arguments: the client's module, the agent's address, and the operations as JSON. Prints the
 * operations with their results, in the format of the judge's history.
 */
import { pathToFileURL } from 'node:url'

const [clientModule = '', agents = '', plan = '[]'] = process.argv.slice(2)
/** @type {typeof import('murmuration-cluster/client')} */
const { Client, ClientError } = await import(pathToFileURL(clientModule).href)
const client = new Client({ agents })

/** The machine's monotonic clock in microseconds, which the judge uses too. */
const now = () => Number(process.hrtime.bigint() / 1000n)

/** @typedef {{ key: string, kind: 'read' | 'put' | 'delete', value: string }} Operation */

/** @param {Operation} operation */
async function send({ key, kind, value }) {
  if (kind === 'delete') return { value, stamp: (await client.delete('judge', key)).stamp }
  if (kind === 'put') return { value, stamp: (await client.put('judge', key, value)).stamp }
  const row = await client.get('judge', key)
  return { value: row.value ?? '', stamp: row.stamp ?? '' }
}

/** @param {Operation} operation */
async function run(operation) {
  const call = now()
  try {
    return { ...(await send(operation)), call, ret: now(), code: '' }
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    return { call, code: error.code || 'no response' }
  }
}

/** @type {Operation[]} */
const operations = JSON.parse(plan)
console.log(JSON.stringify(await Promise.all(operations.map(run))))
