// Writes and reads back rows through a Helm release's Service, five times a second. Logs each
// change of outcome, and the totals every second.
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

const CLIENT_PATH_IN_IMAGE = '/opt/murmur/dist/client/index.js'
/** @type {typeof import('../../src/client/index.ts')} */
const { Client } = await import(CLIENT_PATH_IN_IMAGE)
const token = readFileSync('/etc/murmur/secret/token', 'utf8').trim()
const client = new Client({ agents: ['http://orders-api:7980'], token })
const log = (/** @type {string} */ text) =>
  console.log(new Date().toISOString().slice(11, 19), text)
let succeeded = 0
let failed = 0
let lastOutcome = 'ok'
setInterval(() => log(`${succeeded} well, ${failed} failed`), 1000)
for (let i = 0; ; i++) {
  let outcome = 'ok'
  try {
    await client.put('shop', `k${i % 500}`, String(i))
    const { value } = await client.get('shop', `k${i % 500}`)
    if (value !== String(i)) outcome = `read ${value}, not ${i}`
  } catch (error) {
    outcome = String(error)
  }
  if (outcome === 'ok') succeeded++
  else failed++
  if (outcome !== lastOutcome) log(outcome)
  lastOutcome = outcome
  await sleep(200)
}
