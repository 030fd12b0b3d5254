/**
 * One instance of an application with an HTTP server, as in docs/library.md. Arguments: PORT BIND
 * SEEDS. It prints the ID of each connection that it accepts: SERVER_PORT:CLIENT_PORT.
 */
import { once } from 'node:events'
import { writeSync } from 'node:fs'
import { createServer } from 'node:http'
import { configurationOf, runAgent } from '../../../src/index.ts'

const [port, bind, seeds] = process.argv.slice(2)
const server = createServer((_, response) => setTimeout(() => response.end('answered'), 20))
server.on('connection', ({ remotePort }) => writeSync(process.stdout.fd, `${port}:${remotePort}\n`))
const settings = { bind, seeds, ephemeral: true, expect: 3, api: 'off' }
await runAgent(configurationOf(settings), { server })
await once(server.listen(Number(port), '127.0.0.1'), 'listening')
process.send?.('listens')
