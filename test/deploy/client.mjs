// Writes and reads back rows through a Helm release's Service, five times a second. Logs each
// change of outcome, and the totals every second.
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

const IN_IMAGE = '/opt/murmur/dist/client/index.js'
/** @type {typeof import('../../src/client/index.js')} */
const { Client } = await import(IN_IMAGE)
const token = readFileSync('/etc/murmur/secret/token', 'utf8').trim()
const client = new Client({ agents: ['http://orders-api:7980'], token })
const say = (/** @type {string} */ text) =>
  console.log(new Date().toISOString().slice(11, 19), text)
let [well, failed, last] = [0, 0, 'ok']
setInterval(() => say(`${well} well, ${failed} failed`), 1000)
for (let i = 0; ; i++) {
  let now = 'ok'
  try {
    await client.put('shop', `k${i % 500}`, String(i))
    const { value } = await client.get('shop', `k${i % 500}`)
    if (value !== String(i)) now = `read ${value}, not ${i}`
  } catch (error) {
    now = String(error)
  }
  if (now === 'ok') well++
  else failed++
  if (now !== last) say(now)
  last = now
  await sleep(200)
}
