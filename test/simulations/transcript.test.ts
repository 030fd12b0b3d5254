import { expect, test } from '@jest/globals'
import { encodeDataFrame } from '../../simulations/swarm/ring/simulated-parts/frames.ts'
import { VirtualRpc } from '../../simulations/swarm/ring/simulated-parts/virtual-rpc.ts'
import { HostLegend, formatMessageLine } from '../../simulations/swarm/transcript.ts'

test('the transcript shows an RPC between stores with its method name', () => {
  const sent: Uint8Array[] = []
  const time = { now: () => 0, after: () => () => undefined, sleep: () => Promise.resolve() }
  const rpc = new VirtualRpc(time, 0, (_, bytes) => {
    sent.push(encodeDataFrame(bytes))
  })
  void rpc.ask('10.0.0.1:7946', 'rows/read', Buffer.from('shop'), { timeout: 1000 })
  const [bytes = new Uint8Array()] = sent
  const line = formatMessageLine(
    { at: 1500, from: 'n1', to: 'n2', via: 'stream', bytes },
    new HostLegend(() => []),
  )
  expect(line).toBe(
    '   1.500  n1 => n2  rows: request { id 1; method rows/read; position ""; body "shop" }',
  )
})
