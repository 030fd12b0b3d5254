/**
 * Waits until the ring of this host's agent is settled, with this many members that are all up, and
 * the doctor finds nothing else than the tolerated codes. Prints those that it does find.
 *
 *     node await-settled.mjs CLIENT-MODULE MEMBERS [TOLERATED-CODE...]
 */
import { setTimeout as sleep } from 'node:timers/promises'

const [clientModule = '', memberCount, ...tolerated] = process.argv.slice(2)
/** @type {typeof import('../../src/client/index.ts')} */
const { Client } = await import(clientModule)
const client = new Client({ agents: process.env['MURMUR_API'] ?? '127.0.0.1:7980' })

/** @returns {Promise<string | undefined>} undefined once there is nothing left to wait for */
async function findObstacle() {
  const { settled, epoch, nodes } = await client.status()
  const members = nodes.filter(({ state }) => state !== 'left')
  const isServing = members.every(({ state, liveness }) => state === 'normal' && liveness === 'up')
  if (epoch === null || !settled || !isServing || members.length !== Number(memberCount))
    return members.map(({ name, state, liveness }) => `${name} ${state} ${liveness}`).join(', ')
  // These two findings report the load of the test machine.
  const findings = (await client.doctor()).findings.filter(
    ({ code }) => code !== 'node.stalled' && code !== 'cluster.overloaded',
  )
  if (findings.some(({ code }) => !tolerated.includes(code)))
    return findings.map(({ code, what }) => `${code} ${what}`).join('\n')
  for (const { code } of findings) console.log(code)
  return undefined
}

for (let shown, obstacle; (obstacle = await findObstacle().catch(String)) !== undefined;) {
  if (obstacle !== shown) console.error((shown = obstacle))
  await sleep(500)
}
