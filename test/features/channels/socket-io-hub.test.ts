/** Tests which instances the socket.io hub sends a broadcast to, and what a broadcast retains. */
import { expect, test } from '@jest/globals'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { promiseHooks } from 'node:v8'
import { Server } from 'socket.io'
import { encodeBinaryJson } from '../../../src/features/channels/agent/binary-json.ts'
import { ChannelError } from '../../../src/features/channels/agent/channel-error.ts'
import type {
  ChannelOptions,
  ProgramChannel,
} from '../../../src/features/channels/agent/channels.ts'
import { AdapterHub } from '../../../src/features/channels/agent/socket-io-hub.ts'
import { createAdapter } from '../../../src/features/channels/agent/socket-io.ts'

test('a broadcast reaches an instance that has sent a message before gossip lists it, until it is gone', async () => {
  const recipients: string[] = []
  let handlers: ChannelOptions = {}
  const channel: Pick<ProgramChannel, 'others' | 'send'> = {
    others: [],
    send: (to) => {
      recipients.push(to)
      return Promise.reject(new ChannelError('channel.absent', 'The instance is gone.'))
    },
  }
  const openChannel = (_: string, options: ChannelOptions = {}): ProgramChannel => {
    handlers = options
    return channel as ProgramChannel
  }
  const hub = new AdapterHub({ hostId: 'local', channel: openChannel }, 'socket.io')
  const ignore = (): undefined => undefined
  hub.add({
    namespace: '/',
    handleMessage: ignore,
    handlePeerJoined: ignore,
    handlePeerLeft: ignore,
  })

  await handlers.answer?.(encodeBinaryJson({ type: 1, uid: 'peer', nsp: '/' }), 'peer')
  for (let broadcast = 0; broadcast < 2; broadcast++) {
    hub.sendToAll({ broadcast })
    await nextTurn()
  }

  expect(recipients).toEqual(['peer'])
})

test.each<{ operation: string; run: (io: Server) => unknown }>([
  { operation: 'emit', run: (io) => io.emit('event') },
  { operation: 'socketsJoin', run: (io) => io.socketsJoin('room') },
  { operation: 'socketsLeave', run: (io) => io.socketsLeave('room') },
  { operation: 'disconnectSockets', run: (io) => io.disconnectSockets() },
])('$operation leaves no promise callback on the heap until a burst ends', async ({ run }) => {
  const channel: Pick<ProgramChannel, 'others' | 'close'> = { others: [], close: () => undefined }
  const agent = { hostId: 'local', channel: () => channel as ProgramChannel }
  const io = new Server({ adapter: createAdapter(agent) })
  let callbacks = 0
  const stopCounting = promiseHooks.onInit((_, parent: unknown) => {
    if (parent !== undefined) callbacks++
  }) as () => void
  try {
    run(io)
  } finally {
    stopCounting()
    await io.of('/').adapter.close()
  }

  expect(callbacks).toBe(0)
})
