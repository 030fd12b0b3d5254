/**
 * Runs real Consul clients against an agent. A test is skipped if its program is not on the PATH;
 * conda-forge has Traefik, and a Prometheus with Consul support. Client libraries are downloaded by
 * their package managers. The tests run concurrently, because most of their time is a quiet watch.
 */
import { afterAll, expect, test } from '@jest/globals'
import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, get, type IncomingMessage } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { findOnPath } from '../../../scripts/mdbook.ts'
import { API_IDLE_TIMEOUT_MS } from '../../../src/agent/api/connection-gate.ts'
import { until } from '../../harness/until.ts'
import { listen } from '../services/servers.ts'
import { startAgentPeer, type ConsulPeer } from './consul-peers.ts'
import { createCheckHandler } from './scenarios.ts'
import { freePort } from '../../harness/ports.ts'

const CLIENTS = 'test/features/consul/clients'
const QUIET_MS = API_IDLE_TIMEOUT_MS + 10_000

const directory = mkdtempSync(join(tmpdir(), 'murmur-consul-clients-'))
const cleanups: (() => unknown)[] = []
const run = promisify(execFile)

afterAll(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup()
  rmSync(directory, { recursive: true })
})

function isInstalled(program: string): boolean {
  return findOnPath(program, process.env['PATH'] ?? '') !== null
}

function testIf(isAvailable: boolean, title: string, body: () => Promise<void>): void {
  if (isAvailable) test.concurrent(title, body)
  else test.skip(`${title} (the program is missing)`, body)
}

async function startAgent(): Promise<ConsulPeer> {
  const running = await startAgentPeer()
  cleanups.push(() => running.stop())
  return running.peer
}

function startService(handler = createCheckHandler(0)): Promise<number> {
  const server = createServer(handler)
  cleanups.push(() => server.close().closeAllConnections())
  return listen(server)
}

function startProgram(program: string, args: readonly string[]) {
  const child = spawn(program, args, { cwd: directory })
  let output = ''
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk: Buffer) => (output += chunk.toString()))
  const exited = once(child, 'exit')
  const stop = async (): Promise<void> => {
    child.kill()
    await exited
  }
  cleanups.push(stop)
  return { stop, getOutput: () => output }
}

/** Returns the body of a response, or '' if nothing listens yet. */
async function fetchText(port: number, path: string, host = 'localhost'): Promise<string> {
  const request = get({ host: '127.0.0.1', port, path, headers: { host }, agent: false })
  const [response] = (await once(request, 'response').catch(() => [])) as IncomingMessage[]
  return response ? text(response) : ''
}

/** Runs one of the programs in `clients/`, which all perform the same steps. */
async function expectLifeCycle(program: string, args: string[], env: object = {}): Promise<void> {
  const peer = await startAgent()
  const port = await startService()
  const parameters = [String(peer.port), String(port), `${QUIET_MS / 1000}s`]
  const { stdout } = await run(program, [...args, ...parameters], {
    env: { ...process.env, ...env },
  })
  expect(JSON.parse(stdout)).toEqual({ port, stayedQuiet: true, remaining: 0 })
}

testIf(isInstalled('go'), 'Go api registers a service and holds a quiet watch', () =>
  expectLifeCycle('go', ['run', '-C', `${CLIENTS}/go`, '.']),
)

test.concurrent('npm consul registers a service and holds a quiet watch', () =>
  expectLifeCycle(process.execPath, [`${CLIENTS}/lifecycle.mjs`]))

testIf(
  isInstalled('python3'),
  'python-consul registers a service and holds a quiet watch',
  async () => {
    const PYTHONPATH = join(directory, 'python')
    await run('python3', [
      '-m',
      'pip',
      'install',
      '--quiet',
      '--target',
      PYTHONPATH,
      'python-consul==1.1.0',
    ])
    await expectLifeCycle('python3', [`${CLIENTS}/lifecycle.py`], { PYTHONPATH })
  },
)

testIf(
  isInstalled('mvn'),
  'a Spring Cloud Consul application is healthy, and deregisters',
  async () => {
    const project = join(directory, 'spring')
    cpSync(`${CLIENTS}/spring`, project, { recursive: true })
    await run('mvn', ['--quiet', '--file', project, 'package'])
    const peer = await startAgent()
    const port = await freePort()
    const application = startProgram('java', [
      '-XX:TieredStopAtLevel=1',
      '-jar',
      join(project, 'target/orders-1.jar'),
      '--spring.application.name=orders',
      '--server.address=127.0.0.1',
      `--server.port=${port}`,
      `--spring.cloud.consul.port=${peer.port}`,
      '--spring.cloud.consul.discovery.hostname=localhost',
      '--spring.cloud.consul.discovery.health-check-interval=1s',
    ])
    await peer.untilPassing('orders', 1)
    expect(await peer.listChecks('orders')).toMatchObject([{ Type: 'http', Status: 'passing' }])
    expect(JSON.parse(await fetchText(port, '/actuator/health'))).toMatchObject({ status: 'UP' })
    await application.stop()
    expect(await peer.listInstances('orders')).toEqual([])
  },
)

testIf(
  isInstalled('traefik'),
  'after a quiet watch, Traefik drops an instance in maintenance',
  async () => {
    const peer = await startAgent()
    for (const ID of ['a', 'b'])
      await peer.register({
        ID,
        Name: 'web',
        Port: await startService((_, response) => response.end(ID)),
      })
    const port = await freePort()
    const traefik = startProgram('traefik', [
      `--entrypoints.web.address=127.0.0.1:${port}`,
      '--global.checknewversion=false',
      `--providers.consulcatalog.endpoint.address=127.0.0.1:${peer.port}`,
      '--providers.consulcatalog.watch=true',
      '--log.level=DEBUG',
    ])
    // Traefik alternates between the instances, so a few requests reach all of them.
    const listBackends = async (): Promise<string> => {
      const bodies = await Promise.all([1, 2, 3, 4].map(() => fetchText(port, '/', 'web')))
      return [...new Set(bodies)].sort().join()
    }
    await until(async () => (await listBackends()) === 'a,b')
    // Go's HTTP client silently retries the first broken request, so it takes two to see an error.
    await sleep(2 * QUIET_MS)
    await peer.put('agent/service/maintenance/a?enable=true')
    await until(async () => (await listBackends()) === 'b')
    expect(traefik.getOutput()).not.toContain('Watch errored')
  },
)

/** Debian builds Prometheus without Consul support. */
function hasPrometheusWithConsul(): boolean {
  const version = spawnSync('prometheus', ['--version'], { encoding: 'utf8' })
  return version.status === 0 && !`${version.stdout}${version.stderr}`.includes('debian')
}

testIf(
  hasPrometheusWithConsul(),
  'Prometheus follows its targets across a quiet watch',
  async () => {
    const peer = await startAgent()
    const servicePort = await startService()
    await peer.register({ Name: 'node_exporter', Port: servicePort })
    const port = await freePort()
    const discovery = { server: `127.0.0.1:${peer.port}`, refresh_interval: '1s' }
    const config = { scrape_configs: [{ job_name: 'consul', consul_sd_configs: [discovery] }] }
    writeFileSync(join(directory, 'prometheus.yml'), JSON.stringify(config))
    startProgram('prometheus', [
      '--config.file=prometheus.yml',
      `--web.listen-address=127.0.0.1:${port}`,
    ])
    const hasTarget = async (): Promise<boolean> =>
      (await fetchText(port, '/api/v1/targets')).includes(
        `"__address__":"127.0.0.1:${servicePort}"`,
      )
    await until(hasTarget)
    await sleep(2 * QUIET_MS)
    await peer.put('agent/service/deregister/node_exporter')
    await until(async () => !(await hasTarget()))
    expect(await fetchText(port, '/metrics')).toContain(
      '\nprometheus_sd_consul_rpc_failures_total 0\n',
    )
  },
)

testIf(
  isInstalled('consul'),
  "Consul's command line registers a service and manages it",
  async () => {
    const peer = await startAgent()
    const port = await startService()
    const env = { ...process.env, CONSUL_HTTP_ADDR: `127.0.0.1:${peer.port}` }
    const consul = async (...args: string[]): Promise<string> =>
      (await run('consul', args, { env })).stdout
    await consul('services', 'register', '-name=web', `-port=${port}`, '-tag=blue')
    expect(await consul('catalog', 'services', '-tags')).toMatch(/^web +blue\n$/)
    expect(await consul('catalog', 'nodes')).toMatch(/^n1 .* dc1$/m)
    await consul('maint', '-enable', '-service=web', '-reason=upgrade')
    expect(await consul('maint')).toMatch(/web\n.*upgrade/)
    await consul('services', 'deregister', '-id=web')
    expect(await peer.listInstances('web')).toEqual([])
  },
)
