/**
 * A socket.io application instance that a test can kill or suspend. Arguments: DATA_DIR SEED.
 * Prints its URL.
 */
import { createServer } from 'node:http'
import { Server } from 'socket.io'
import { assertDefined } from '../../../src/base/assert.ts'
import { configurationOf, runAgent } from '../../../src/index.ts'
import { createAdapter } from '../../../src/features/channels/agent/socket-io.ts'

const [dataDir, seed] = process.argv.slice(2)
const httpServer = createServer().listen(0, '127.0.0.1')
const settings = {
  name: 'child',
  bind: '127.0.0.1:0',
  api: 'off',
  dataDir,
  seeds: [assertDefined(seed, 'a seed')],
}
const agent = await runAgent(configurationOf(settings), { server: httpServer })
const io = new Server(httpServer, { adapter: createAdapter(agent) })
io.on('connection', (socket) => socket.join('room'))
console.log(agent.url)
