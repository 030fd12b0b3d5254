/** Tests reply routing and heartbeats in the socket.io adapter, with a fake channel. */
import { expect, jest, test } from '@jest/globals'
import { Server } from 'socket.io'
import { Adapter, MessageType } from 'socket.io-adapter'
import type { Agent, ChannelOptions } from '../../../src/index.ts'
import { encodeBinaryJson } from '../../../src/features/channels/agent/binary-json.ts'
import { createAdapter } from '../../../src/features/channels/agent/socket-io.ts'
import { until } from '../../harness/until.ts'

test("a reply goes to the requester's current host ID, even if that has changed", async () => {
  const sent: string[] = []
  let options: ChannelOptions = {}
  const send = (to: string): Promise<Uint8Array> => {
    sent.push(to)
    return Promise.resolve(new Uint8Array())
  }
  const channel = { send, others: [], close: () => undefined }
  const openChannel = (_: string, channelOptions: ChannelOptions): typeof channel => {
    options = channelOptions
    return channel
  }
  const agent = { hostId: 'a', channel: openChannel } as unknown as Agent
  const namespace = { name: '/', sockets: new Map(), server: { encoder: {} } }
  const adapter = createAdapter(agent)(namespace)
  const data = { requestId: 'r', opts: { rooms: [], except: [], flags: {} } }
  const request = { type: MessageType.FETCH_SOCKETS, uid: 'b', nsp: '/', data }
  options.answer?.(encodeBinaryJson(request), 'b-restarted')
  await until(() => sent.length > 0)
  expect(sent).toEqual(['b-restarted'])
  await adapter.close()
})

test('an idle namespace sends heartbeats, although socket.io up to 4.8.1 does not call `init`', async () => {
  jest.useFakeTimers()
  const send = jest.fn(() => Promise.resolve(new Uint8Array()))
  const channel = { others: [{ hostId: 'b' }], send, close: () => undefined }
  const agent = { hostId: 'a', channel: () => channel } as unknown as Agent
  const namespace = { name: '/late', sockets: new Map(), server: { encoder: {} } }
  const adapter = createAdapter(agent)(namespace)
  jest.runAllTicks()
  send.mockClear()
  // After 10 s without a heartbeat, other instances would ignore this one's sockets.
  jest.advanceTimersByTime(9000)
  jest.runAllTicks()
  const heartbeats = send.mock.calls.length
  await adapter.close()
  jest.useRealTimers()
  expect(heartbeats).toBeGreaterThan(0)
})

test('connectionStateRecovery causes a warning, and adds no argument to events', async () => {
  const emitWarning = jest.spyOn(process, 'emitWarning').mockReturnValue()
  const broadcast = jest.spyOn(Adapter.prototype, 'broadcast').mockReturnValue()
  const channel = jest.fn((_name: string, _options: ChannelOptions) => ({
    others: [],
    send: () => Promise.resolve(new Uint8Array()),
    close: jest.fn(),
  }))
  const adapter = createAdapter({ hostId: 'a', channel } as unknown as Agent)
  const io = new Server({ adapter, connectionStateRecovery: {} })
  io.emit('local', 1)
  const data = { packet: { type: 2, data: ['remote', 2] }, opts: { rooms: [], except: [] } }
  const message = { type: MessageType.BROADCAST, uid: 'b', nsp: '/', data }
  channel.mock.calls[0]?.[1].answer?.(encodeBinaryJson(message), 'b')
  await io.of('/').adapter.close()
  expect(broadcast.mock.calls.map(([packet]): unknown => packet)).toMatchObject([
    { data: ['local', 1] },
    { data: ['remote', 2] },
  ])
  expect(emitWarning).toHaveBeenCalledTimes(1)
  jest.restoreAllMocks()
})
