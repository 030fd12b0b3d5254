/** Tests that real agents confirm each other's stops, with and without a data plane. */
import { afterEach, beforeAll, expect, test } from '@jest/globals'
import { ensureBuilt, freeBasePort, LiveCluster } from '../harness/live-cluster.ts'
import { until } from '../harness/until.ts'

let cluster: LiveCluster

beforeAll(ensureBuilt)
afterEach(() => cluster.close())

test.each([{ flags: [] }, { flags: ['--', '--kv'] }])(
  'of two simultaneous safe stops among three agents with $flags, exactly one succeeds',
  async ({ flags }) => {
    cluster = new LiveCluster()
    const up = ['local', 'up', '-n', '3', '--expect', '3', '--detach']
    const ports = ['--base-port', String(await freeBasePort())]
    expect(await cluster.murmur(...up, ...ports, ...flags)).toMatchObject({ code: 0 })
    const urls = ['n1', 'n2'].map((name) => `${cluster.url(name)}/v1/drain`)
    const sendToBoth = (method: string, query = ''): Promise<number[]> =>
      Promise.all(urls.map(async (url) => (await fetch(url + query, { method })).status))

    // Both are refused for as long as a member is not ready.
    let statuses: number[] = []
    await until(async () => {
      if ((await sendToBoth('GET')).some((status) => status !== 200)) return false
      statuses = await sendToBoth('POST', '?safe=true')
      return statuses.includes(202)
    })
    expect(statuses.sort((a, b) => a - b)).toEqual([202, 409])
  },
)
