/**
 * Tests deploy/fleet.sh against three fake hosts. Each host is a directory, bind-mounted in a
 * private namespace, with stubs for systemctl and murmur that log their calls.
 */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { appendFileSync, copyFileSync, existsSync, mkdirSync, mkdtempSync } from 'node:fs'
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const HOSTS = ['db1', 'db2', 'db3']
const base = mkdtempSync(join(tmpdir(), 'murmur-fleet-'))
const callLog = join(base, 'calls.log')

const writeScript = (path: string, ...lines: readonly string[]): void =>
  writeFileSync(join(base, path), `#!/bin/sh\n${lines.join('\n')}\n`, { mode: 0o755 })

beforeAll(() => {
  mkdirSync(join(base, 'deploy'))
  for (const file of ['fleet.sh', 'host.sh', 'murmur.service'])
    copyFileSync(`deploy/${file}`, join(base, 'deploy', file))
  // The file `busy` names a host whose drain check fails.
  writeScript(
    'murmur',
    `echo "$HOST murmur $1 $2" >>${callLog}`,
    'case "$1 $2" in',
    '  --version*) cat "${0%/*}/version" ;;',
    "  'agent --config') echo '  cluster       orders'; echo '  listens at    0.0.0.0:7946, UDP and TCP'",
    "    echo '  API           127.0.0.1:7980' ;;",
    '  \'cluster code\') echo "code $*" ;;',
    `  'info --json') [ ! -e ${base}/unresponsive ] || exit 1; [ -e ${base}/ring ] || echo '  "epoch": null,' ;;`,
    `  'cluster found') touch ${base}/ring ;;`,
    `  'drain --check') [ "$(cat ${base}/busy)" != "$HOST" ] ;;`,
    'esac',
  )
  writeScript(
    'deploy/pack.sh',
    'mkdir -p "$1/dist"',
    `cp ${base}/murmur "$1/dist/murmur.js"`,
    'echo "$VERSION" >"$1/dist/version"',
  )
  for (const host of HOSTS) {
    for (const folder of ['opt', 'bin', 'etc/systemd/system'])
      mkdirSync(join(base, host, folder), { recursive: true })
    writeScript(`${host}/bin/node`, 'exit 0')
    // The user murmur does not exist on the test machine.
    writeScript(`${host}/bin/install`, 'exec /usr/bin/install $(echo "$*" | sed "s/-o murmur//")')
    writeScript(`${host}/bin/id`, '[ $# = 2 ] && exit 0; echo 0')
    writeScript(
      `${host}/bin/systemctl`,
      'case "$*" in',
      '  *is-active*) [ -e /opt/active ] ;;',
      `  restart*) echo "$HOST restarts" >>${callLog}; touch /opt/active ;;`,
      'esac',
    )
  }
  writeScript(
    'ssh',
    // Root's umask on hardened hosts.
    'umask 077',
    'export HOST=$1 PATH=/usr/local/bin:/usr/bin:/bin',
    // The file `gone` names a host whose SSH connection drops during the upgrade.
    `case "$(cat ${base}/gone) $2" in "$HOST "*host.sh*) exec >&- ;; esac`,
    `exec unshare --map-root-user --mount sh -c 'cd ${base}/$HOST; mount --bind opt /opt; mount --bind bin /usr/local/bin
      mount --bind etc /etc; cd /; exec sh -c "$1"' - "$2"`,
  )
  mkdirSync(join(base, 'fleet'))
  const hosts = '# three\ndb1 rack=r1\ndb2 rack=r2 seeds=db1:7946\n\ndb3 rack=r1\n'
  writeFileSync(join(base, 'fleet/hosts'), hosts)
  const settings = 'rack: r0\nseeds:\n  - db8:7946\n  - db9:7946\ncluster: orders'
  writeFileSync(join(base, 'fleet/agent.yaml'), settings)
})

beforeEach(() => {
  writeFileSync(callLog, '')
  writeFileSync(join(base, 'busy'), '')
  writeFileSync(join(base, 'gone'), '')
})

afterAll(() => rmSync(base, { recursive: true }))

function runFleet(
  version: string,
  ...flags: readonly string[]
): { code: number | null; out: string } {
  const env = { ...process.env, SSH: join(base, 'ssh'), VERSION: version, HOME: base }
  const args = [...flags, join(base, 'fleet')]
  const { status, stdout, stderr } = spawnSync(join(base, 'deploy/fleet.sh'), args, {
    env,
    encoding: 'utf8',
  })
  return {
    code: status,
    out: stdout.replace(/\d+\.0-\d+/g, (name) => name.split('-')[0] ?? '') + stderr,
  }
}

/** Returns the logged drain checks and restarts, in order. */
const readDrainsAndRestarts = (): readonly string[] =>
  readFileSync(callLog, 'utf8')
    .split('\n')
    .filter((line) => / restarts$| drain /.test(line))

const canMount = spawnSync('unshare', ['--map-root-user', '--mount', 'true']).status === 0
const describeIfAvailable = canMount ? describe : describe.skip
describeIfAvailable(`fleet.sh${canMount ? '' : ': mount namespaces are unavailable'}`, () => {
  test('bootstraps a cluster host by host with a join code, and is idempotent', () => {
    const plan = runFleet('1.0', '--new', '--dry-run')
    expect(plan).toEqual({
      code: 0,
      out: HOSTS.map(
        (host) => `${host}: would update /etc/murmur/join\n${host}: would be installed\n`,
      ).join(''),
    })
    expect(existsSync(join(base, 'db1/opt/murmur'))).toBe(false)
    expect(existsSync(join(base, 'fleet/join'))).toBe(false)

    const bootstrapped = {
      code: 0,
      out: expect.stringMatching(/db3: running 1.0\ndb1: bootstrapped the ring\n$/),
    }
    expect(runFleet('1.0', '--new')).toMatchObject(bootstrapped)
    expect(readDrainsAndRestarts()).toEqual(HOSTS.map((host) => `${host} restarts`))
    expect(readFileSync(join(base, 'db2/etc/murmur/agent.yaml'), 'utf8')).toBe(
      'cluster: orders\nrack: r2\nseeds: db1:7946\njoin: /etc/murmur/join\n',
    )
    // The agent's unprivileged user must be able to read these directories.
    for (const folder of ['opt/murmur', 'etc/murmur'])
      expect(statSync(join(base, 'db1', folder)).mode & 0o777).toBe(0o755)
    const code = readFileSync(join(base, 'fleet/join'), 'utf8')
    expect(code).toContain('--first db1:7946,db2:7946,db3:7946 --cluster orders')
    expect(readFileSync(join(base, 'db2/etc/murmur/join'), 'utf8')).toBe(code)
    expect(statSync(join(base, 'db2/etc/murmur/join')).mode & 0o777).toBe(0o600)

    const secondRun = runFleet('1.0', '--new')
    expect(secondRun).toEqual({
      code: 0,
      out: HOSTS.map((host) => `${host}: up to date\n`).join(''),
    })
    expect(readDrainsAndRestarts()).toHaveLength(3)
  })

  test('brackets IPv6 host addresses when it appends a port', () => {
    const folder = join(base, 'six')
    mkdirSync(folder)
    writeFileSync(join(folder, 'hosts'), 'root@2001:db8::5\n')
    writeFileSync(join(folder, 'agent.yaml'), 'cluster: orders\n')
    const env = { ...process.env, SSH: 'false', VERSION: '1.0', HOME: base }
    spawnSync(join(base, 'deploy/fleet.sh'), ['--new', folder], { env })
    expect(readFileSync(join(folder, 'join'), 'utf8')).toContain('--first [2001:db8::5]:7946 ')
  })

  test('stops at a node that fails the drain check, and resumes there on the next run', () => {
    writeFileSync(join(base, 'busy'), 'db2')
    const { code, out } = runFleet('2.0')
    expect([code, out]).toEqual([1, expect.stringContaining('db2: not upgraded')])
    expect(readDrainsAndRestarts()).toEqual([
      'db1 murmur drain --check',
      'db1 restarts',
      'db2 murmur drain --check',
    ])

    writeFileSync(join(base, 'busy'), '')
    writeFileSync(callLog, '')
    expect(runFleet('2.0')).toMatchObject({
      code: 0,
      out: expect.stringContaining('db1: up to date'),
    })
    expect(readDrainsAndRestarts()).toEqual(
      ['db2', 'db3'].flatMap((host) => [`${host} murmur drain --check`, `${host} restarts`]),
    )
  })

  test('keeps the previous release after a settings-only change', () => {
    appendFileSync(join(base, 'fleet/agent.yaml'), '\ndc: dc2')
    expect(runFleet('2.0')).toMatchObject({
      code: 0,
      out: expect.stringContaining('db3: running 2.0'),
    })
    const releases = readdirSync(join(base, 'db3/opt/murmur')).filter((name) => name !== 'running')
    expect(releases.map((name) => name.split('-')[0]).sort()).toEqual(['1.0', '2.0'])
  })

  test('changes nothing on a host after the SSH connection drops', () => {
    const readSettings = (): string => readFileSync(join(base, 'db1/etc/murmur/agent.yaml'), 'utf8')
    const before = readSettings()
    appendFileSync(join(base, 'fleet/agent.yaml'), '\napi: 127.0.0.1:7999')
    writeFileSync(join(base, 'gone'), 'db1')
    expect(runFleet('2.0').code).toBe(1)
    expect([readSettings(), readDrainsAndRestarts()]).toEqual([
      before,
      ['db1 murmur drain --check'],
    ])
  })

  test('reports an error if it cannot bootstrap the ring', () => {
    writeFileSync(join(base, 'unresponsive'), '')
    const { code, out } = runFleet('2.0', '--new')
    expect([code, out]).toEqual([1, expect.stringContaining('db1: cannot query the agent')])
    rmSync(join(base, 'unresponsive'))
  })

  test.each([[['--wat']], [['--wait', 'long']], [['a', 'b']]])(
    'rejects the arguments %p',
    (flags) => {
      expect(runFleet('2.0', ...flags).code).toBe(2)
      expect(readDrainsAndRestarts()).toEqual([])
    },
  )
})
