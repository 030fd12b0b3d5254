/** Requests to an unresponsive agent must time out even if garbage collection runs meanwhile. */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { Session } from 'node:inspector'
import { createServer, type AddressInfo } from 'node:net'
import { callAgent } from '../../src/cli/client/api.ts'

/** Accepts connections but never reads from them. */
const agent = createServer({ pauseOnConnect: true })
const inspector = new Session()
let url = ''
let gcTimer: NodeJS.Timeout

beforeAll(async () => {
  inspector.connect()
  gcTimer = setInterval(() => inspector.post('HeapProfiler.collectGarbage'), 20)
  await new Promise<void>((resolve) => agent.listen(0, '127.0.0.1', resolve))
  url = `http://127.0.0.1:${(agent.address() as AddressInfo).port}`
})

afterAll(() => {
  clearInterval(gcTimer)
  inspector.disconnect()
  agent.close()
})

test('a request with an abort signal still times out', async () => {
  const stop = new AbortController()
  const request = callAgent(url, 'GET /v1/status', {}, { timeoutMs: 200, signal: stop.signal })
  await expect(request).rejects.toThrow('timed out')
  expect(stop.signal.aborted).toBe(false)
})
