/** Tests a rolling redeploy of three application instances under load from keep-alive clients. */
import { expect, test } from '@jest/globals'
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import http from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { at } from '../../../src/base/assert.js'
import { errorText } from '../../../src/base/thrown.js'
import { bundled } from '../../bundled.js'
import { freeBasePort } from '../../cli/live-cluster.js'

const COPIES = [0, 1, 2]
const REDEPLOYS = 3
/** Together the clients send about 200 requests per second. */
const CLIENTS = 20
const PAUSE = 100

const program = fileURLToPath(await bundled('test/agent/process/http-copy.ts'))

async function start(base: number, number: number): Promise<ChildProcess> {
  const seeds = COPIES.map((each) => `127.0.0.1:${base + 3 + each}`)
  const words = [`${base + number}`, at(seeds, number), seeds.join()]
  const copy = fork(program, words, { execArgv: [] })
  await once(copy, 'message')
  return copy
}

/** Acts like a load balancer: tries the next instance only if the connection is refused. */
async function ask(agent: http.Agent, base: number, first: number): Promise<string> {
  for (let i = first; i < first + COPIES.length; i++) {
    const request = http.get({ host: '127.0.0.1', port: base + (i % COPIES.length), agent })
    try {
      const [response] = (await once(request, 'response')) as [http.IncomingMessage]
      return Buffer.concat(await response.toArray()).toString()
    } catch (error) {
      if (!errorText(error).includes('ECONNREFUSED')) return errorText(error)
    }
  }
  return 'all refused'
}

test('no request is lost while each instance is restarted in turn', async () => {
  const base = await freeBasePort()
  const copies = await Promise.all(COPIES.map((number) => start(base, number)))
  const agent = new http.Agent({ keepAlive: true })
  const answers = new Map<string, number>()
  let isOver = false
  const clients = Array.from({ length: CLIENTS }, async (_, client) => {
    for (let i = client; !isOver; i++) {
      const answer = await ask(agent, base, i)
      answers.set(answer, (answers.get(answer) ?? 0) + 1)
      await sleep(PAUSE)
    }
  })
  try {
    for (let i = 0; i < REDEPLOYS; i++) {
      const number = i % COPIES.length
      const copy = at(copies, number)
      copy.kill('SIGTERM')
      await once(copy, 'exit')
      copies[number] = await start(base, number)
    }
  } finally {
    isOver = true
    await Promise.all(clients)
    for (const copy of copies) copy.kill('SIGKILL')
    agent.destroy()
  }
  expect([...answers.keys()]).toEqual(['answered'])
  expect(answers.get('answered')).toBeGreaterThan(REDEPLOYS * CLIENTS)
})
