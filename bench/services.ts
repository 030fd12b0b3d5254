/**
 * Runs three web server instances behind nginx, HAProxy and Traefik, which discover them by DNS or
 * the Consul catalog. Performs a rolling restart and then kills one instance. Reports how many
 * requests fail, and for how long.
 *
 *   npm run build && TRAEFIK=PATH node --import tsx bench/services.ts
 */
import { fork, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { Agent as Connections, get } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { runAgent } from '../src/compose/agent.js'
import { configurationOf } from '../src/agent/configuration/configuration.js'

/** Per load balancer. */
const REQUESTS_PER_SECOND = 200
/** Time for a newly started load balancer to discover the instances. */
const DISCOVERY_WAIT_MS = 6000
const SEED = '127.7.0.9:7946'
const DNS = '127.0.0.1:8653'
const CATALOGUE = '127.0.0.1:8553'

const folder = mkdtempSync(join(tmpdir(), 'murmur-balanced-'))
const writeTempFile = (name: string, text: string): string => {
  writeFileSync(join(folder, name), text)
  return join(folder, name)
}
const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
const nginx = `daemon off; pid ${folder}/nginx.pid; error_log ${folder}/nginx.log; events {}
http {
  access_log off;
  ${temporary.map((kind) => `${kind}_temp_path ${folder}/${kind};`).join(' ')}
  resolver ${DNS} valid=1s ipv6=off;
  server {
    listen 127.0.0.1:8401;
    location / {
      set $web web.murmur.internal;
      proxy_pass http://$web:9100;
      proxy_connect_timeout 1s;
    }
  }
}`
const haproxy = `defaults
  mode http
  timeout connect 1s
  timeout client 30s
  timeout server 30s
resolvers agents
  nameserver agent ${DNS}
  hold valid 1s
  timeout resolve 500ms
  accepted_payload_size 1232
listen web
  bind 127.0.0.1:8402
  option redispatch 1
  server-template web 10 _web._tcp.murmur.internal resolvers agents init-addr none check inter 1s
`
const catalogue = '--providers.consulcatalog'
const balancers = [
  { name: 'nginx', port: 8401, argv: ['nginx', '-c', writeTempFile('nginx.conf', nginx)] },
  {
    name: 'HAProxy',
    port: 8402,
    argv: ['haproxy', '-q', '-f', writeTempFile('haproxy.cfg', haproxy)],
  },
  {
    name: 'Traefik',
    port: 8403,
    argv: [
      process.env['TRAEFIK'] ?? 'traefik',
      ...['--entrypoints.web.address=127.0.0.1:8403', '--log.level=ERROR'],
      ...[`${catalogue}.endpoint.address=${CATALOGUE}`, `${catalogue}.watch=true`],
      `${catalogue}.defaultRule=PathPrefix(\`/\`)`,
    ],
  },
].filter(({ name, argv: [program = ''] }) => {
  const isInstalled = spawnSync(program, ['-v']).error === undefined
  if (!isInstalled) console.log(`${name} is missing`)
  return isInstalled
})

interface Count {
  succeeded: number
  failed: number
  /** Time of the first failure; `lastFailureAt` is that of the last. */
  firstFailureAt: number
  lastFailureAt: number
}
const counts = new Map<string, Count>()
let phase = 'at rest'
const connections = new Connections({ keepAlive: true })

function sendRequest({ name, port }: (typeof balancers)[number]): void {
  const key = `${name} ${phase}`
  const count = counts.get(key) ?? { succeeded: 0, failed: 0, firstFailureAt: 0, lastFailureAt: 0 }
  counts.set(key, count)
  const now = performance.now()
  const fail = (): void => {
    count.failed++
    count.firstFailureAt ||= now
    count.lastFailureAt = now
  }
  get({ host: '127.0.0.1', port, agent: connections }, (response) => {
    response.resume().on('end', () => (response.statusCode === 200 ? count.succeeded++ : fail()))
  }).on('error', fail)
}

async function startInstance(number: number): Promise<ChildProcess> {
  const instance = fork('bench/service-instance.mjs', [`web${number}`, `127.7.0.${number}`, SEED])
  await once(instance, 'message')
  return instance
}

const settings = { name: 'edge', ephemeral: true, bind: SEED, api: 'off', dns: DNS } as const
const agent = await runAgent(configurationOf({ ...settings, consul: CATALOGUE }))
const instances = await Promise.all([1, 2, 3].map(startInstance))
const programs = balancers.map(({ argv: [program = '', ...argv] }) =>
  spawn(program, argv, { stdio: ['ignore', 'ignore', 'inherit'] }),
)
await sleep(DISCOVERY_WAIT_MS)
const loadTimer = setInterval(() => {
  for (const balancer of balancers) sendRequest(balancer)
}, 1000 / REQUESTS_PER_SECOND)
await sleep(3000)
phase = 'while all are restarted'
for (const [i, instance] of instances.entries()) {
  instance.kill('SIGTERM')
  await once(instance, 'exit')
  instances[i] = await startInstance(i + 1)
  await sleep(3000)
}
phase = 'after one is killed'
instances[1]?.kill('SIGKILL')
await sleep(5000)
clearInterval(loadTimer)
await sleep(500)
for (const [key, { succeeded, failed, firstFailureAt, lastFailureAt }] of counts) {
  const span = failed === 0 ? '' : `, within ${Math.round(lastFailureAt - firstFailureAt)} ms`
  console.log(`${key}: ${failed} of ${succeeded + failed} failed${span}`)
}
for (const instance of instances) instance.kill('SIGKILL')
// Use SIGTERM: after SIGKILL, nginx would leave its worker process running.
for (const program of programs) program.kill()
await agent.stop('now')
rmSync(folder, { recursive: true })
process.exit()
