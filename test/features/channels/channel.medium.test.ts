/** Tests application message channels between real agents that have no ring. */
import { expect, test } from '@jest/globals'
import { createServer } from 'node:http'
import {
  type Agent,
  type AgentOptions,
  type ChannelOptions,
  type ProgramChannel,
} from '../../../src/index.ts'
import { until } from '../../harness/until.ts'
import { setUpAgentCleanup, startAgent, getStartedAgents } from '../locks/ring.ts'
import { freeAddress } from '../../harness/ports.ts'

setUpAgentCleanup()

const start = (name: string, options?: AgentOptions): Promise<Agent> =>
  startAgent(name, { api: 'off', probePeriod: 100 }, options)

/**
 * Starts one agent per character of `names`, opens a channel on each, and waits until all see each
 * other.
 */
async function openChannels(names: string, options: (agent: Agent) => ChannelOptions) {
  const channels: ProgramChannel[] = []
  for (const name of names) {
    const agent = await start(name)
    channels.push(agent.channel('news', options(agent)))
  }
  await until(() => channels.every(({ others }) => others.length === names.length - 1))
  return channels
}

const encodeText = (text: string): Uint8Array => new TextEncoder().encode(text)
const decodeText = (bytes?: Uint8Array): string => new TextDecoder().decode(bytes)

test('send reaches one instance, sendAll reaches all others, and each can reply', async () => {
  const [a, b] = (await openChannels('abc', ({ name }) => ({
    answer: (bytes, from) => {
      const sender = getStartedAgents().find(({ hostId }) => hostId === from)?.name
      return decodeText(bytes) === 'quiet'
        ? undefined
        : encodeText(`${name} heard ${sender}: ${decodeText(bytes)}`)
    },
  }))) as [ProgramChannel, ProgramChannel]
  const [, hostB] = getStartedAgents().map(({ hostId }) => hostId) as [string, string]
  expect(decodeText(await a.send(hostB, encodeText('hello')))).toBe('b heard a: hello')
  expect(await a.send(hostB, encodeText('quiet'))).toEqual(new Uint8Array())
  const replies = await b.sendAll(encodeText('all'))
  expect(
    replies.map(({ from, answer: response }) => [from.name, decodeText(response)]).sort(),
  ).toEqual([
    ['a', 'a heard b: all'],
    ['c', 'c heard b: all'],
  ])
})

test('messages arrive in order regardless of their size', async () => {
  const received: string[] = []
  const [a] = (await openChannels('ab', () => ({
    answer: (bytes) => void received.push(`${bytes[0]}, ${bytes.length}`),
  }))) as [ProgramChannel]
  const sizes = [1, 5_000_000, 2, 1_100_000, 3]
  await Promise.all(sizes.map((size, i) => a.sendAll(new Uint8Array(size).fill(i))))
  expect(received).toEqual(sizes.map((size, i) => `${i}, ${size}`))
})

test('the joined and left callbacks fire as instances come and go', async () => {
  const callbacks: string[] = []
  const [, b] = (await openChannels('abc', ({ name }) =>
    name === 'a'
      ? {
          joined: (instance) => callbacks.push(`${instance.name} joined`),
          left: (instance) => callbacks.push(`${instance.name} left`),
        }
      : {},
  )) as [ProgramChannel, ProgramChannel]
  await until(() => callbacks.length === 2)
  const [first, ...others] = getStartedAgents() as readonly [Agent, ...Agent[]]
  const otherChannels = others.map((agent) => agent.channel('brief'))
  const waiting = first.channel('brief')
  await until(() => waiting.others.length === otherChannels.length)
  waiting.close()
  // No callback fires after the channel is closed.
  let callbackCount = 0
  const selfClosing = first.channel('brief', {
    joined: () => {
      callbackCount++
      selfClosing.close()
    },
  })
  await until(() => callbackCount > 0)
  expect(callbackCount).toBe(1)
  b.close()
  await until(() => callbacks.length === 3)
  await getStartedAgents()[2]?.stop('drain')
  await until(() => callbacks.length === 4)
  expect(callbacks).toEqual(['b joined', 'c joined', 'b left', 'c left'])
})

test('each send failure has its own error code, and a handler error names the instance', async () => {
  const [a, b] = (await openChannels('ab', () => ({
    answer: () => {
      throw new Error('no room')
    },
  }))) as [ProgramChannel, ProgramChannel]
  const [agent, other] = getStartedAgents() as readonly [Agent, Agent]
  const send = (bytes = encodeText('x')): Promise<Uint8Array> => a.send(other.hostId, bytes)
  await expect(send()).rejects.toMatchObject({
    code: 'channel.failed',
    message: 'b failed to handle the message: no room',
  })
  const [reply] = await a.sendAll(encodeText('x'))
  expect(reply?.error?.code).toBe('channel.failed')
  await expect(send(new Uint8Array(16 * 1024 * 1024 + 1))).rejects.toMatchObject({
    code: 'channel.long',
  })
  // A Uint16Array would be truncated and a DataView would send nothing, so both are rejected.
  for (const invalid of ['text', new Uint16Array([300]), new DataView(new ArrayBuffer(3))])
    await expect(send(invalid as unknown as Uint8Array)).rejects.toThrow('Uint8Array')
  await expect(a.send(a.others[0] as never, encodeText('x'))).rejects.toThrow('`hostId`')
  await expect(a.sendAll(encodeText('x'), { wait: NaN })).rejects.toThrow(/^wait .*NaN/)
  expect(() => agent.channel('news')).toThrow(expect.objectContaining({ code: 'channel.twice' }))
  expect(() => agent.channel('')).toThrow(expect.objectContaining({ code: 'channel.name' }))
  // The sender has not yet learned that the receiver closed its channel.
  b.close()
  await expect(send()).rejects.toMatchObject({ code: 'channel.absent', waiting: true })
  await other.stop('now')
  await expect(send()).rejects.toMatchObject({ code: 'channel.absent' })
  await expect(a.send('nobody', encodeText('x'))).rejects.toMatchObject({ code: 'channel.absent' })
  a.close()
  await expect(send()).rejects.toMatchObject({ code: 'channel.closed' })
  await agent.stop('now')
  expect(() => agent.channel('late')).toThrow(expect.objectContaining({ code: 'channel.closed' }))
})

test("an instance that reuses a dead instance's address does not receive its messages", async () => {
  // Slow probing keeps the sender from noticing the crash.
  const sender = await startAgent('a', { api: 'off', probePeriod: 10_000, profile: 'wan' })
  const dead = await startAgent('b', { api: 'off', bind: await freeAddress(), probePeriod: 100 })
  const a = sender.channel('news')
  dead.channel('news')
  await until(() => a.others.length === 1)
  await dead.stop('now')
  const received: string[] = []
  const successor = await startAgent('c', { api: 'off', bind: dead.address, seeds: [] })
  successor.channel('news', { answer: (bytes) => void received.push(decodeText(bytes)) })
  const sent = a.send(dead.hostId, encodeText('for b'))
  await expect(sent).rejects.toMatchObject({ code: 'channel.absent' })
  expect(received).toEqual([])
})

test('closing a channel twice does not close a newer channel with the same name', async () => {
  const [a, b] = (await openChannels('ab', () => ({}))) as [ProgramChannel, ProgramChannel]
  const [, other] = getStartedAgents() as readonly [Agent, Agent]
  b.close()
  other.channel('news', { answer: () => encodeText('next') })
  b.close()
  expect(decodeText(await a.send(other.hostId, encodeText('x')))).toBe('next')
})

test('messages to an unresponsive instance are bounded by channel.busy', async () => {
  const [a] = (await openChannels('ab', ({ name }) => ({
    answer: () => (name === 'b' ? new Promise(() => undefined) : undefined),
  }))) as [ProgramChannel]
  const largeMessage = new Uint8Array(9_000_000)
  const first = a.sendAll(largeMessage, { wait: 1000 })
  const [second] = await a.sendAll(largeMessage)
  expect(second?.error?.code).toBe('channel.busy')
  expect((await first)[0]?.error?.code).toBe('channel.unsure')
  // The message that timed out has freed its share of the buffer.
  const [third] = await a.sendAll(largeMessage, { wait: 100 })
  expect(third?.error?.code).toBe('channel.unsure')
})

test('each instance advertises the URL of its HTTP server', async () => {
  const server = createServer((_, response) => response.end('a')).listen(0, '127.0.0.1')
  const lateServer = createServer()
  const a = await start('a', { server })
  const b = await start('b', { server: lateServer })
  const channelA = a.channel('news')
  const channelB = b.channel('news')
  const getPeerUrl = ({ others }: ProgramChannel): string | undefined => others[0]?.url
  await until(() => getPeerUrl(channelB) !== undefined && channelA.others.length === 1)
  expect(getPeerUrl(channelB)).toBe(a.url)
  expect(await (await fetch(`${a.url}`)).text()).toBe('a')
  expect(getPeerUrl(channelA)).toBeUndefined()
  lateServer.listen(0)
  await until(() => getPeerUrl(channelA) !== undefined)
  // The server listens on all addresses, so the URL uses the gossip host.
  expect(getPeerUrl(channelA)).toMatch(/^http:\/\/127\.0\.0\.1:\d+$/)
  b.url = 'https://b.example.org'
  await until(() => getPeerUrl(channelA) === 'https://b.example.org')
  expect(a.ownersOf('job 17').map(({ url }) => url)).toContain('https://b.example.org')
  expect(() => (b.url = 'b.example.org')).toThrow(/b\.example\.org.*http:/)
  server.close()
  lateServer.close()
})

test("the sender gets the handler's error message, and a huge message still gives channel.failed", async () => {
  const [a] = (await openChannels('ab', () => ({
    answer: ({ length }) => {
      if (length > 0) throw new Error('x'.repeat(2_000_000))
      throw new Error('no order 17', { cause: new Error('no rows') })
    },
  }))) as [ProgramChannel]
  const [short] = await a.sendAll(encodeText(''))
  expect(short?.error?.message).toBe('b failed to handle the message: no order 17: no rows')
  const [long] = await a.sendAll(encodeText('x'))
  expect(long?.error?.code).toBe('channel.failed')
})
