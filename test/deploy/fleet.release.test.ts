/**
 * Tests deploy/fleet.sh with real agents on three loopback addresses. Each host is a directory,
 * bind-mounted in a private namespace, with stand-ins for ssh and systemd.
 */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from '@jest/globals'
import { execFileSync, spawnSync } from 'node:child_process'
import { appendFileSync, copyFileSync, existsSync, mkdirSync, mkdtempSync } from 'node:fs'
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { decodeJoinToken } from '../../src/agent/keys/join-token.ts'
import { callAgent } from '../../src/cli/client/api.ts'
import { ensureBuilt } from '../harness/built.ts'
import { freeBasePort } from '../harness/ports.ts'
import { buildCommit, LAST_RELEASE } from '../harness/release-builds.ts'
import { until } from '../harness/until.ts'

const HOSTS = ['127.0.0.1', '127.0.0.2', '127.0.0.3'] as const
const [FIRST, SECOND, THIRD] = HOSTS
const base = mkdtempSync(join(tmpdir(), 'murmur-fleet-'))
const checkout = resolve('.')
const restartLog = join(base, 'restarts.log')
let port = 0

const read = (...path: readonly string[]): string => readFileSync(join(base, ...path), 'utf8')

const writeScript = (path: string, ...lines: readonly string[]): void =>
  writeFileSync(join(base, path), `#!/bin/sh\n${lines.join('\n')}\n`, { mode: 0o755 })

/** @param extra more settings of the third host */
function writeHosts(extra = ''): void {
  const [first, second, third] = HOSTS.map(
    (host, i) => `${host} name=db${i + 1} bind=${host}:${port} api=${host}:${port + 1}`,
  )
  const lines = ['# three', first, `${second} seeds=${FIRST}:${port}`, '', `${third} ${extra}`]
  writeFileSync(join(base, 'fleet/hosts'), `${lines.join('\n')}\n`)
}

function createHost(host: string): void {
  for (const folder of ['opt', 'bin', 'etc/systemd/system'])
    mkdirSync(join(base, host, folder), { recursive: true })
  writeFileSync(join(base, host, 'bin/node'), '')
  copyFileSync('test/deploy/stand-ins/systemd-notify', join(base, host, 'bin/systemd-notify'))
  // The user murmur does not exist on the test machine.
  writeScript(`${host}/bin/install`, 'exec /usr/bin/install $(echo "$*" | sed "s/-o murmur//")')
  writeScript(`${host}/bin/id`, '[ $# = 2 ] && exit 0; echo 0')
  writeScript(
    `${host}/bin/systemctl`,
    'stop() { kill "$(cat /opt/pid)"; while [ -e /opt/pid ]; do sleep 0.05; done; }',
    'case "$*" in',
    '  *is-active*) [ -e /opt/pid ] ;;',
    '  stop*) [ ! -e /opt/pid ] || stop ;;',
    '  restart*)',
    `    [ ! -e /opt/pid ] || stop; echo $HOST >>${restartLog}; : >/opt/notified; : >/opt/pid; cd /`,
    '    { NOTIFY_SOCKET=/opt/notified $(sed -n s/^ExecStart=//p /etc/systemd/system/murmur.service) &',
    '      echo $! >/opt/pid; wait; rm /opt/pid; } </dev/null >>/opt/log 2>&1 3<&- &',
    '    until [ -s /opt/notified ]; do [ -e /opt/pid ] || exit 1; sleep 0.05; done ;;',
    'esac',
  )
}

async function createFleet(): Promise<void> {
  await ensureBuilt()
  port = await freeBasePort()
  for (const folder of ['deploy', 'fleet']) mkdirSync(join(base, folder))
  for (const file of ['fleet.sh', 'host.sh', 'package.sh', 'murmur.service'])
    copyFileSync(`deploy/${file}`, join(base, 'deploy', file))
  // Links to the build instead of packing it. The file `build` makes each release distinct.
  writeScript(
    'deploy/pack.sh',
    `mkdir -p "$1"; ln -s "\${DIST:-${checkout}/dist}" "$1"; echo "$BUILD" >"$1/build"`,
  )
  HOSTS.forEach(createHost)
  writeScript(
    'ssh',
    // Root's umask on hardened hosts.
    'umask 077',
    'export HOST=$1 PATH=/usr/local/bin:/usr/bin:/bin',
    // $GONE names a host whose SSH connection drops during the upgrade.
    'case "${GONE:-} $2" in "$HOST "*host.sh*) exec >&- ;; esac',
    `exec unshare --map-root-user --mount sh -ec 'cd ${base}/$HOST; mount --bind "${process.execPath}" bin/node
      ${checkout.startsWith('/opt/') ? `mkdir -p ".${checkout}"; mount --bind "${checkout}" ".${checkout}"` : ''}
      mount --rbind opt /opt; mount --rbind bin /usr/local/bin; mount --bind etc /etc; cd /; exec sh -c "$1"' - "$2"`,
  )
  writeHosts()
  const settings = `name: none\nseeds:\n  - ${SECOND}:${port}\n  - ${THIRD}:${port}\ncluster: orders\ndataDir: /opt/data`
  writeFileSync(join(base, 'fleet/agent.yaml'), settings)
}

function runFleet(
  variables: Readonly<Record<string, string>>,
  ...flags: readonly string[]
): { code: number | null; out: string } {
  const env = { ...process.env, SSH: join(base, 'ssh'), HOME: base, ...variables }
  const args = [...flags, join(base, 'fleet')]
  const { status, stdout, stderr } = spawnSync(join(base, 'deploy/fleet.sh'), args, {
    env,
    encoding: 'utf8',
  })
  return { code: status, out: stdout + stderr }
}

function runSystemctl(host: string, action: string): void {
  const env = { ...process.env, HOME: base }
  execFileSync(join(base, 'ssh'), [host, `systemctl ${action} murmur`], { env })
}

/** Returns the hosts whose agents were started since the last call, in order. */
function takeRestarts(): readonly string[] {
  const hosts = readFileSync(restartLog, 'utf8').split('\n').slice(0, -1)
  writeFileSync(restartLog, '')
  return hosts
}

/** Returns the values of BUILD with which the releases on a host were packed. */
function listBuilds(host: string): readonly string[] {
  const releases = readdirSync(join(base, host, 'opt/murmur')).filter((name) => name !== 'running')
  return releases.map((name) => read(host, 'opt/murmur', name, 'build').trim()).sort()
}

async function waitUntilUp(count: number): Promise<void> {
  await until(async () => {
    const { nodes } = await callAgent(`http://${FIRST}:${port + 1}`, 'GET /v1/status', {})
    return nodes.filter((it) => it.state === 'normal' && it.liveness === 'up').length === count
  })
}

afterAll(() => rmSync(base, { recursive: true }))

const canMount = spawnSync('unshare', ['--map-root-user', '--mount', 'true']).status === 0
const describeIfAvailable = canMount ? describe : describe.skip
describeIfAvailable(`fleet.sh${canMount ? '' : ': mount namespaces are unavailable'}`, () => {
  beforeAll(createFleet)
  beforeEach(() => writeFileSync(restartLog, ''))
  afterAll(() => {
    for (const host of HOSTS) runSystemctl(host, 'stop')
  })

  test('bootstraps a cluster host by host with a join token, and is idempotent', async () => {
    expect(runFleet({ BUILD: '1' }, '--new', '--dry-run')).toEqual({
      code: 0,
      out: HOSTS.map(
        (host) => `${host}: would update /etc/murmur/join\n${host}: would be installed\n`,
      ).join(''),
    })
    expect(existsSync(join(base, FIRST, 'opt/murmur'))).toBe(false)
    expect(existsSync(join(base, 'fleet/join'))).toBe(false)

    expect(runFleet({ BUILD: '1' }, '--new')).toMatchObject({ code: 0 })
    expect(takeRestarts()).toEqual(HOSTS)
    await waitUntilUp(3)
    expect(read(SECOND, 'etc/murmur/agent.yaml')).toBe(
      `cluster: orders\ndataDir: /opt/data\nname: db2\nbind: ${SECOND}:${port}\napi: ${SECOND}:${port + 1}\n` +
        `seeds: ${FIRST}:${port}\njoin: /etc/murmur/join\n`,
    )
    // The agent's unprivileged user must be able to read these directories.
    for (const folder of ['opt/murmur', 'etc/murmur'])
      expect(statSync(join(base, FIRST, folder)).mode & 0o777).toBe(0o755)
    const token = read('fleet/join')
    const seeds = HOSTS.map((host) => `${host}:${port}`)
    expect(decodeJoinToken(token.trim())).toMatchObject({ cluster: 'orders', seeds })
    expect(read(SECOND, 'etc/murmur/join')).toBe(token)
    expect(statSync(join(base, SECOND, 'etc/murmur/join')).mode & 0o777).toBe(0o600)

    expect(runFleet({ BUILD: '1' }, '--new')).toMatchObject({ code: 0 })
    expect(takeRestarts()).toEqual([])
  })

  test('brackets IPv6 host addresses when it appends a port', () => {
    const folder = join(base, 'six')
    mkdirSync(folder)
    writeFileSync(join(folder, 'hosts'), 'root@2001:db8::5\n')
    writeFileSync(join(folder, 'agent.yaml'), 'cluster: orders\n')
    const env = { ...process.env, SSH: 'false', HOME: base }
    spawnSync(join(base, 'deploy/fleet.sh'), ['--new', folder], { env })
    const token = decodeJoinToken(read('six/join').trim())
    expect(token).toMatchObject({ seeds: ['[2001:db8::5]:7946'] })
  })

  test('installs nothing in a dry run of an upgrade', () => {
    expect(runFleet({ BUILD: '2' }, '--dry-run')).toMatchObject({ code: 0 })
    expect([takeRestarts(), listBuilds(FIRST)]).toEqual([[], ['1']])
  })

  test('restarts no agent that fails the drain check', async () => {
    runSystemctl(THIRD, 'stop')
    await waitUntilUp(2)
    expect(runFleet({ BUILD: '2' }, '--wait', '1')).toMatchObject({ code: 1 })
    expect(takeRestarts()).toEqual([])
    runSystemctl(THIRD, 'restart')
    await waitUntilUp(3)
  })

  test('stops at a host whose SSH connection drops, and resumes there on the next run', () => {
    const before = read(SECOND, 'opt/murmur/running')
    expect(runFleet({ BUILD: '2', GONE: SECOND })).toMatchObject({ code: 1 })
    expect([takeRestarts(), read(SECOND, 'opt/murmur/running')]).toEqual([[FIRST], before])
    expect(runFleet({ BUILD: '2' })).toMatchObject({ code: 0 })
    expect(takeRestarts()).toEqual([SECOND, THIRD])
  })

  test('stops no agent for settings that it would refuse', () => {
    writeHosts('consul=0.0.0.0:0')
    const { code, out } = runFleet({ BUILD: '2' })
    expect([code, out, takeRestarts()]).toEqual([1, expect.stringContaining('consul.open'), []])
  })

  test('keeps the previous release after a settings-only change', () => {
    writeHosts('logFormat=json')
    expect(runFleet({ BUILD: '2' })).toMatchObject({ code: 0 })
    expect([takeRestarts(), listBuilds(THIRD)]).toEqual([[THIRD], ['1', '2']])
  })

  test('fails if it cannot query the agent that should bootstrap the ring', () => {
    const settings = read(FIRST, 'etc/murmur/agent.yaml').replace(`:${port + 1}`, `:${port + 2}`)
    writeFileSync(join(base, FIRST, 'etc/murmur/agent.yaml'), settings)
    const { code, out } = runFleet({ BUILD: '2' }, '--new')
    expect([code, out]).toEqual([1, expect.stringContaining(`${FIRST}: cannot query the agent`)])
  })

  test('upgrades an agent without a ring from the last release', async () => {
    for (const host of HOSTS) runSystemctl(host, 'stop')
    const addresses = `bind=${FIRST}:${port} api=${FIRST}:${port + 1}`
    writeFileSync(join(base, 'fleet/hosts'), `${FIRST} name=db1 ${addresses}\n`)
    writeFileSync(join(base, 'fleet/agent.yaml'), 'dataDir: /opt/without-ring\n')
    rmSync(join(base, 'fleet/join'), { force: true })
    const DIST = dirname(buildCommit(LAST_RELEASE))
    expect(runFleet({ BUILD: '3', DIST })).toMatchObject({ code: 0 })
    expect(takeRestarts()).toEqual([FIRST])

    expect(runFleet({ BUILD: '4' })).toMatchObject({ code: 0 })
    expect([takeRestarts(), listBuilds(FIRST)]).toEqual([[FIRST], ['3', '4']])
    expect(await callAgent(`http://${FIRST}:${port + 1}`, 'GET /readyz', {})).toMatchObject({
      ready: true,
      warnings: [{ code: 'ring.none' }],
    })
  })

  test('stops at an agent without a ring that is no longer ready after its restart', async () => {
    // Ends the script at its first pause, instead of after a minute.
    writeScript(`${FIRST}/bin/sleep`, '[ "$1" != 1 ] && exec /bin/sleep "$1"')
    appendFileSync(join(base, 'fleet/agent.yaml'), `seeds: ${SECOND}:${port}\n`)
    expect(runFleet({ BUILD: '4' })).toMatchObject({ code: 1 })
    const isDone = existsSync(join(base, FIRST, 'opt/murmur/running'))
    expect([takeRestarts(), isDone]).toEqual([[FIRST], false])
    expect((await fetch(`http://${FIRST}:${port + 1}/readyz`)).status).toBe(503)
  })

  test('bootstraps beside that silent seed with --ignore-silent-seeds', async () => {
    expect(runFleet({ BUILD: '4' }, '--new', '--ignore-silent-seeds')).toMatchObject({ code: 0 })
    expect(takeRestarts()).toEqual([FIRST])
    const api = `http://${FIRST}:${port + 1}`
    await until(async () => (await callAgent(api, 'GET /v1/cluster', {})).epoch !== null)
  })

  test.each([[['--wat']], [['--ignore-silent-seeds']], [['--wait', 'long']], [['a', 'b']]])(
    'rejects the arguments %p',
    (flags) => {
      expect(runFleet({ BUILD: '2' }, ...flags).code).toBe(2)
      expect(takeRestarts()).toEqual([])
    },
  )
})
