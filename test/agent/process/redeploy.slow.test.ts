/** Tests a rolling redeploy of three application instances under load from keep-alive clients. */
import { expect, test } from '@jest/globals'
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import http from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { assertDefined, at } from '../../../src/base/assert.ts'
import { errorCodes, errorMessage } from '../../../src/base/text/error-details.ts'
import { bundleTestProgram } from '../../harness/bundled.ts'
import { freeBasePort } from '../../harness/live-cluster.ts'

const INSTANCES = [0, 1, 2]
const REDEPLOY_COUNT = 3
/** Together the clients send about 200 requests per second. */
const CLIENT_COUNT = 20
const REQUEST_INTERVAL_MS = 100

const program = fileURLToPath(await bundleTestProgram('test/agent/process/http-instance.ts'))

/** The output of each instance: the IDs of the connections that it accepted. */
const outputs: Promise<string>[] = []
/** The IDs of the connections that were established, and then broke before the response. */
const brokenConnections: string[] = []

async function startInstance(basePort: number, index: number): Promise<ChildProcess> {
  const seeds = INSTANCES.map((each) => `127.0.0.1:${basePort + 3 + each}`)
  const args = [`${basePort + index}`, at(seeds, index), seeds.join()]
  const instance = fork(program, args, {
    execArgv: [],
    stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
  })
  outputs.push(text(assertDefined(instance.stdout, 'the output')))
  await once(instance, 'message')
  return instance
}

/**
 * Acts like a load balancer, which tries the next instance if the connection fails. When a port
 * closes, the kernel resets the connections that the server has not accepted yet. No server can
 * prevent that, so the test requires only that no accepted connection breaks.
 */
async function requestWithFailover(
  agent: http.Agent,
  basePort: number,
  first: number,
): Promise<string> {
  for (let i = first; i < first + INSTANCES.length; i++) {
    const port = basePort + (i % INSTANCES.length)
    const request = http.get({ host: '127.0.0.1', port, agent })
    let clientPort: number | undefined
    request.on('socket', (socket) => {
      if (socket.connecting) socket.once('connect', () => (clientPort = socket.localPort))
      else clientPort = socket.localPort
    })
    try {
      const [response] = (await once(request, 'response')) as [http.IncomingMessage]
      return Buffer.concat(await response.toArray()).toString()
    } catch (error) {
      if (!/ECONNREFUSED|ECONNRESET|EPIPE/.test(errorCodes(error).join()))
        return errorMessage(error)
      if (clientPort !== undefined) brokenConnections.push(`${port}:${clientPort}`)
    }
  }
  return 'all failed'
}

test('no accepted connection breaks while each instance is restarted in turn', async () => {
  const basePort = await freeBasePort()
  const instances = await Promise.all(INSTANCES.map((index) => startInstance(basePort, index)))
  const agent = new http.Agent({ keepAlive: true })
  const outcomeCounts = new Map<string, number>()
  let isDone = false
  const clients = Array.from({ length: CLIENT_COUNT }, async (_, client) => {
    for (let i = client; !isDone; i++) {
      const outcome = await requestWithFailover(agent, basePort, i)
      outcomeCounts.set(outcome, (outcomeCounts.get(outcome) ?? 0) + 1)
      await sleep(REQUEST_INTERVAL_MS)
    }
  })
  try {
    for (let i = 0; i < REDEPLOY_COUNT; i++) {
      const index = i % INSTANCES.length
      const instance = at(instances, index)
      instance.kill('SIGTERM')
      await once(instance, 'exit')
      instances[index] = await startInstance(basePort, index)
    }
  } finally {
    isDone = true
    await Promise.all(clients)
    for (const instance of instances) instance.kill('SIGKILL')
    agent.destroy()
  }
  const accepted = (await Promise.all(outputs)).join('').trim().split('\n')
  expect(accepted.length).toBeGreaterThanOrEqual(INSTANCES.length)
  expect(brokenConnections.filter((id) => accepted.includes(id))).toEqual([])
  expect([...outcomeCounts.keys()]).toEqual(['answered'])
  expect(outcomeCounts.get('answered')).toBeGreaterThan(REDEPLOY_COUNT * CLIENT_COUNT)
})
