/**
 * Three web server instances behind a load balancer that gets the live instances from its agent.
 * 200 requests per second go through it. Press 1, 2 or 3 to kill an instance, r for a rolling
 * restart, and q to quit.
 *
 *     npm run build && node examples/services/main.js
 */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { Agent as Connections, createServer, request } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { runAgent } from 'murmuration-cluster'

const INSTANCES = [1, 2, 3]
const REQUESTS_PER_SECOND = 200
const BALANCER_PORT = 8300

/**
 * Runs one instance: an HTTP server, and an agent that registers it as a service.
 * @param {string} name
 * @param {string} seed
 */
async function serve(name, seed) {
  if (!process.connected) return
  process.on('disconnect', () => process.exit())
  const server = createServer((_, response) => response.end(name))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const at = server.address()
  const port = at !== null && typeof at === 'object' ? at.port : 0
  const agent = await runAgent(
    { name, ephemeral: true, seeds: [seed], bind: '127.0.0.1:0', api: 'off' },
    { server },
  )
  agent.serve({ name: 'web', port })
  process.send?.('ready')
}

/**
 * @param {string} seed
 * @returns the instance's child process
 */
async function startInstance(/** @type {number} */ instance, seed) {
  const child = fork(process.argv[1] ?? '', [`web${instance}`, seed])
  await once(child, 'message')
  return child
}

async function startBalancer() {
  const agent = await runAgent({
    name: 'balancer',
    ephemeral: true,
    bind: '127.0.0.1:0',
    api: 'off',
  })
  const connections = new Connections({ keepAlive: true })
  let turn = 0
  const server = createServer((incoming, response) => {
    const up = agent.services('web').filter(({ state }) => state === 'up')
    const instance = up[turn++ % up.length]
    if (instance === undefined) return void response.writeHead(503).end()
    const { host, port } = instance
    const options = { host, port, path: incoming.url, method: incoming.method, agent: connections }
    const sent = request(options, (upstream) => {
      response.writeHead(upstream.statusCode ?? 502)
      upstream.pipe(response)
    })
    sent.on('error', () =>
      response.headersSent ? response.destroy() : response.writeHead(502).end(),
    )
    incoming.pipe(sent)
  })
  await once(server.listen(BALANCER_PORT, '127.0.0.1'), 'listening')
  return agent
}

/**
 * Sends requests continuously, and counts the responses by instance.
 * @param {Map<string, number>} counts
 */
function generateLoad(counts) {
  const count = (/** @type {string} */ who) => counts.set(who, (counts.get(who) ?? 0) + 1)
  setInterval(() => {
    fetch(`http://127.0.0.1:${BALANCER_PORT}/`).then(
      async (upstream) => count(upstream.ok ? await upstream.text() : 'failed'),
      () => count('failed'),
    )
  }, 1000 / REQUESTS_PER_SECOND)
}

async function main() {
  const agent = await startBalancer()
  const instances = await Promise.all(
    INSTANCES.map((instance) => startInstance(instance, agent.address)),
  )
  /** @type {Map<string, number>} */
  const counts = new Map()
  generateLoad(counts)
  console.log('web1 to web3 answer. Press 1, 2 or 3 to kill one, r to restart all, q to end.')

  /**
   * @param {number} i
   * @param {NodeJS.Signals} signal
   */
  const restart = async (i, signal) => {
    const ended = instances[i]
    ended?.kill(signal)
    if (ended?.exitCode === null && ended.signalCode === null) await once(ended, 'exit')
    instances[i] = await startInstance(i + 1, agent.address)
  }
  const handleKey = async (/** @type {string} */ key) => {
    const instance = INSTANCES.indexOf(Number(key))
    if (instance >= 0) {
      console.log(`web${key} is killed, and comes back after 5 s`)
      instances[instance]?.kill('SIGKILL')
      await sleep(5000)
      await restart(instance, 'SIGKILL')
    }
    if (key === 'r')
      for (const i of instances.keys()) {
        console.log(`web${i + 1} is told to end, and started again`)
        await restart(i, 'SIGTERM')
      }
  }
  /** Handle keys one at a time; otherwise an instance could be started twice. */
  let pressed = Promise.resolve()
  if (process.stdin.isTTY) process.stdin.setRawMode(true)
  process.stdin.on('data', (keys) => {
    for (const key of String(keys)) {
      // The instances exit when this process does.
      if (key === 'q' || key === '\u0003') process.exit()
      pressed = pressed.then(() => handleKey(key))
    }
  })
  setInterval(() => {
    const summary = [...counts].sort().map(([who, times]) => `${who} ${times}`)
    console.log(summary.join('   '))
    counts.clear()
  }, 1000)
}

const [name, seed] = process.argv.slice(2)
await (name !== undefined && seed !== undefined ? serve(name, seed) : main())
